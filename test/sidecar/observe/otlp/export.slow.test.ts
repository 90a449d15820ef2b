// Exporting to the collector: how it is enabled, the standard variables, and collector failures.

import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { SOURCE_LINES_ENDING } from '../../../../cli/launcher/source-lines.ts';
import { createProvider } from '../../../../examples/provider/provider.ts';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { createLifecycle } from '../../../../lib/runtime/lifecycle.ts';
import { MAX_SERIES } from '../../../../lib/runtime/metric-definition.ts';
import { createTelemetry } from '../../../../lib/runtime/telemetry.ts';
import { exportOwnMetrics } from '../../../../operator/kube/start-operator.ts';
import type { SettledCall } from '../../../../sidecar/call/call-observer.ts';
import { GenAiMetrics } from '../../../../sidecar/observe/otlp/gen-ai-metrics.ts';
import { createCertificate } from '../../../certificate.ts';
import { flyball } from '../../../cli/flyball.ts';
import { createFolder } from '../../../folder.ts';
import { SILENT } from '../../../silent-log.ts';
import { askChat, chatBody } from '../../front-ends/http/chat.ts';
import { until } from '../../until.ts';
import { serve, startCollector, startReceiver } from './collectors.ts';
import { readExported } from './exported.ts';
import { PATIENT, ROOMY, setVariables, startTraced } from './traced.ts';

/** Prints on exit whether `flyball run` loaded any OpenTelemetry module. */
const WATCH_MODULES = `
  import { existsSync, readFileSync } from 'node:fs';
  import vm from 'node:vm';
  let isLoaded = false;
  vm.Script = class extends vm.Script {
    constructor(source, options) {
      super(source, options);
      const sources = options.filename + '${SOURCE_LINES_ENDING}';
      isLoaded ||= existsSync(sources) && readFileSync(sources, 'utf8').includes('/@opentelemetry/');
    }
  };
  if (process.argv.includes('run')) process.on('exit', () => console.log('loaded:', isLoaded));`;

const AGENT = `
  const { status } = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', {
    method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(${JSON.stringify(chatBody({}))}) });
  console.log(status, process.env.OTEL_SERVICE_NAME);`;

/** Uses `flyball run` to run an agent that makes one call and has the service name `shop`. */
async function run(flags: readonly string[], variables: NodeJS.ProcessEnv) {
  const provider = await createProvider({});
  const folder = createFolder({ 'policies.yaml': ROOMY, 'watch.mjs': WATCH_MODULES, 'agent.mjs': AGENT });
  onTestFinished(() => provider.close().then(folder.remove));
  const usual = [
    '--policies',
    folder.pathOf('policies.yaml'),
    '--port',
    '0',
    '--health-port',
    '0',
    '--summary',
    'none',
    '--grace',
    '1m',
  ];
  const env = {
    ...PATIENT,
    OTEL_SERVICE_NAME: 'shop',
    OPENAI_BASE_URL: provider.openaiBaseUrl,
    ...variables,
    NODE_OPTIONS: `--import ${folder.pathOf('watch.mjs')}`,
  };
  return flyball(['run', ...usual, ...flags, '--', process.execPath, folder.pathOf('agent.mjs')], { env });
}

it("an agent's OTEL_ variables do not enable export or load any library", async () => {
  const receiver = await startReceiver();
  const variables = {
    OTEL_EXPORTER_OTLP_ENDPOINT: receiver.url.href,
    OTEL_TRACES_EXPORTER: 'otlp',
    OTEL_TRACES_SAMPLER: 'xray',
  };
  expect(await run([], variables)).toMatchObject({ code: 0, out: '200 shop\nloaded: false\n' });
  expect(await receiver.finish()).toBe('');
});

it("`flyball run` flushes on exit, with its own service name and the environment's resource attributes", async () => {
  const [collector, ofAgent] = [await startCollector(), await startReceiver()];
  const variables = {
    OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: ofAgent.url.href,
    OTEL_RESOURCE_ATTRIBUTES: 'team=payments,service.name=shop',
  };
  expect(await run(['--otlp-endpoint', collector.url.href], variables)).toMatchObject({
    code: 0,
    out: '200 shop\nloaded: true\n',
  });
  const { spans, resources, points } = readExported(await collector.finish());
  expect(spans).toMatchObject([{ name: 'chat gpt-5-mini' }]);
  expect(points('flyball_calls_total')).toMatchObject([{ value: 1 }]);
  expect(resources).toMatchObject([1, 2].map(() => ({ 'service.name': 'flyball', team: 'payments' })));
  expect(await ofAgent.finish()).toBe('');
});

it('a collector that never ends its response does not keep the process alive', async () => {
  const url = await serve((_, response) => {
    const trickle = setInterval(() => response.write('.'), 20);
    response.on('close', () => clearInterval(trickle));
  });
  const { code, out } = await run(['--otlp-endpoint', url.href], { OTEL_EXPORTER_OTLP_TIMEOUT: '200' });
  expect({ code, out }).toEqual({ code: 0, out: '200 shop\nloaded: true\n' });
});

it('a stalled export blocks no calls, and rejected exports are counted and logged once without the response text', async () => {
  const waiting: (() => void)[] = [];
  const otlpEndpoint = await serve((_, response) =>
    waiting.push(() => response.writeHead(401, 'CANARY').end('CANARY')),
  );
  const warned: unknown[] = [];
  const log = { ...SILENT, warn: (...line: unknown[]) => void warned.push(line) };
  const traced = await startTraced({ log, settings: { otlpEndpoint, otlpSignals: 'traces' } });
  const exported = () => until(() => waiting.shift(), Boolean);
  await askChat(traced, chatBody({}));
  const reject = await exported();
  expect((await askChat(traced, chatBody({}))).status).toBe(200);
  reject?.();
  await until(traced.metrics, (text) =>
    text.includes('flyball_spans_dropped_total{cause="export_failed"} 1\n'),
  );
  const closed = traced.sidecar.close();
  (await exported())?.();
  await closed;
  expect(warned).toEqual([
    [expect.stringContaining('failed to export traces'), { origin: otlpEndpoint.origin, reason: '401' }],
  ]);
});

it('reads headers, certificates and the export interval from the standard OTEL_ variables', async () => {
  const folder = createFolder();
  onTestFinished(() => folder.remove());
  const { certFile, keyFile } = await createCertificate(folder, 'collector', 'IP:127.0.0.1');
  const [cert, key] = [readFileSync(certFile), readFileSync(keyFile)];
  const receiver = await startReceiver({ cert, key, ca: cert, requestCert: true });
  const variables = {
    OTEL_EXPORTER_OTLP_HEADERS: 'x-team=a%20b',
    OTEL_EXPORTER_OTLP_METRICS_CERTIFICATE: certFile,
    OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: certFile,
    OTEL_EXPORTER_OTLP_CLIENT_KEY: keyFile,
    OTEL_METRIC_EXPORT_INTERVAL: '100',
  };
  const options = { settings: { otlpEndpoint: receiver.url } };
  const traced = await startTraced(options, variables);
  await until(
    () => receiver.headers.length,
    (exports) => exports >= 2,
  );
  await traced.sidecar.close();
  expect(receiver.headers[0]).toMatchObject({ 'x-team': 'a b', 'content-type': 'application/x-protobuf' });
  await expect(
    startTraced(options, { OTEL_EXPORTER_OTLP_CLIENT_KEY: folder.pathOf('none') }),
  ).rejects.toThrow(/OTEL_EXPORTER_OTLP_CLIENT_KEY: failed to read .*/);
});

it.each([
  ['OTEL_EXPORTER_OTLP_ENDPOINT', 'https://other.test', undefined],
  ['OTEL_EXPORTER_OTLP_TRACES_ENDPOINT', 'https://other.test/v1/traces', undefined],
  ['OTEL_EXPORTER_OTLP_ENDPOINT', 'OWN', 'secret'],
])(
  'sends the headers only to the collector that they are for (%s=%s)',
  async (variable, endpoint, expected) => {
    const receiver = await startReceiver();
    const variables = {
      [variable]: endpoint.replace('OWN', receiver.url.href),
      OTEL_EXPORTER_OTLP_HEADERS: 'x-key=secret',
    };
    const traced = await startTraced({ settings: { otlpEndpoint: receiver.url } }, variables);
    await traced.sidecar.close();
    expect(receiver.headers.map((headers) => headers['x-key'])).toEqual([expected]);
    // The agent inherits the variable.
    expect(process.env.OTEL_EXPORTER_OTLP_HEADERS).toBe('x-key=secret');
  },
);

it('client-supplied model names share one series beyond the cardinality limit', () => {
  const telemetry = createTelemetry(createClock());
  const metrics = new GenAiMetrics(telemetry, []);
  for (let at = 0; at < 2 * MAX_SERIES; at++) {
    const call = { kind: 'LLM', model: `model-${at}`, upstream: `upstream-${at}`, path: '' };
    // `settled` reads only these fields.
    metrics.settled({ call, outcome: 'complete', status: 404, durationMs: 1 } as SettledCall);
  }
  expect(telemetry.snapshot().flatMap(({ points }) => points)).toHaveLength(MAX_SERIES + 1);
});

it('an operator exports its metrics to the same collector as its sidecars', async () => {
  setVariables(PATIENT);
  const collector = await startCollector();
  const clock = createClock();
  const [telemetry, lifecycle] = [createTelemetry(clock), createLifecycle(clock)];
  telemetry.counter({ name: 'pods_total', type: 'counter', unit: '', labels: {}, doc: 'Pods' }).at({}).add(3);
  const injection = { otlpEndpoint: collector.url, otlpSignals: 'all', traceRatio: undefined } as const;
  await exportOwnMetrics({ injection, settings: { name: 'one' } }, telemetry, {
    clock,
    lifecycle,
    log: SILENT,
  });
  await lifecycle.stop(60_000);
  const { resources, points } = readExported(await collector.finish());
  expect(resources).toMatchObject([{ 'service.name': 'flyball-operator', 'flyball.pod': 'one' }]);
  expect(points('pods_total')).toMatchObject([{ value: 3 }]);
});
