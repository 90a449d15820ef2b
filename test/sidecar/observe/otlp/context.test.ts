// Which requests are traced, and what their upstreams receive.

import { describe, expect, it, onTestFinished } from 'vitest';
import { ratio } from '../../../../lib/runtime/otlp/otlp-settings.ts';
import { readSettings } from '../../../../lib/runtime/settings.ts';
import { chooseSampler } from '../../../../sidecar/observe/otlp/sampler.ts';
import { SIDECAR_SETTINGS, type SidecarSettings } from '../../../../sidecar/settings/settings.ts';
import { createRawClients, requestHead } from '../../front-ends/http/raw-client.ts';
import { createScriptedUpstream, everyUpstream } from '../../front-ends/http/scripted-upstream.ts';
import { CALLER_ID, startTraced, TRACE_ID, TRACEPARENT } from './traced.ts';

const connect = createRawClients();
const STATE = ['TraceState: a=1', 'tracestate: b=2 ,c=3'];

/** Sends these header lines, and returns the upstream's headers and the exported spans. */
async function pass(lines: readonly string[], settings: Partial<SidecarSettings> = {}) {
  const upstream = await createScriptedUpstream();
  onTestFinished(() => upstream.close());
  const traced = await startTraced({ settings: { upstreams: everyUpstream(upstream), ...settings } });
  const client = connect(traced.sidecar.port);
  await client.send(requestHead('GET /upstream/raw/search', lines));
  const { headers, write } = await upstream.next();
  await write('HTTP/1.1 204 No Content\r\n\r\n');
  await client.answer();
  const { spans } = await traced.finish();
  return { spans, sent: headers.map((pair) => pair.join(': ')).filter((line) => /^trace/i.test(line)) };
}

describe('trace headers', () => {
  it.each<[string, string, Partial<SidecarSettings>]>([
    ['without an endpoint', TRACEPARENT, { otlpEndpoint: undefined }],
    ['if only metrics are exported', TRACEPARENT, { otlpSignals: 'metrics' }],
    ['if the caller does not sample', `00-${TRACE_ID}-${CALLER_ID}-00`, {}],
    ['if the sampling ratio excludes the request', 'nonsense', { traceRatio: 0 }],
  ])('pass through unchanged %s', async (_, parent, settings) => {
    const lines = [`TraceParent: ${parent}`, ...STATE];
    expect(await pass(lines, settings)).toEqual({ sent: lines, spans: [] });
  });

  it.each([
    ['of the current version', TRACEPARENT, '01'],
    ['of a later version with unknown flags', `cc-${TRACE_ID}-${CALLER_ID}-ff-more`, '03'],
  ])(
    "carry the sidecar's span id and preserve tracestate, given a traceparent %s",
    async (_, parent, flags) => {
      const { sent, spans } = await pass([`TraceParent: ${parent}`, ...STATE], { traceRatio: 0 });
      expect(spans).toMatchObject([{ name: 'execute_tool search', traceId: TRACE_ID, parentId: CALLER_ID }]);
      expect(sent).toEqual([...STATE, `traceparent: 00-${TRACE_ID}-${spans[0]?.spanId}-${flags}`]);
    },
  );

  it.each([
    ['is missing', []],
    ['has an all-zero id', [`traceparent: 00-${'0'.repeat(32)}-${CALLER_ID}-01`]],
    ['is repeated', [`traceparent: ${TRACEPARENT}`, `traceparent: ${TRACEPARENT}`]],
  ])('start a new trace without tracestate if the parent %s', async (_, lines) => {
    const { sent, spans } = await pass([...lines, ...STATE]);
    expect(spans).toMatchObject([{ parentId: undefined, state: undefined }]);
    expect(spans[0]?.traceId).not.toBe(TRACE_ID);
    expect(sent).toEqual([`traceparent: 00-${spans[0]?.traceId}-${spans[0]?.spanId}-01`]);
  });
});

describe('the sampler', () => {
  /** Evenly spread, so that sampling ratios are exact. */
  const ids = Array.from(
    { length: 256 },
    (_, at) => `${at.toString(16).padStart(2, '0')}${'8'.padEnd(30, '0')}`,
  );

  it.each<[number | undefined, string, string, number[]]>([
    [undefined, '', '', [1, 1, 0]],
    [0.25, 'always_off', '', [0.25, 1, 0]],
    [undefined, 'parentbased_traceidratio', '0.5', [0.5, 1, 0]],
    [undefined, 'ParentBased_Always_Off', 'of another sampler', [0, 1, 0]],
    [undefined, 'traceidratio', '0.25', [0.25, 0.25, 0.25]],
    [undefined, 'always_on', '', [1, 1, 1]],
    [undefined, 'always_off', '', [0, 0, 0]],
  ])(
    'samples new, sampled and unsampled traces as configured (ratio: %s, sampler: "%s", argument: "%s", expected: %j)',
    (given, name, arg, shares) => {
      const isSampled = chooseSampler(given, { OTEL_TRACES_SAMPLER: name, OTEL_TRACES_SAMPLER_ARG: arg });
      const shareOf = (traceFlags?: number): number =>
        ids.filter((traceId) =>
          isSampled(
            traceId,
            traceFlags === undefined ? undefined : { traceId, spanId: CALLER_ID, traceFlags },
          ),
        ).length / ids.length;
      expect([shareOf(), shareOf(1), shareOf(0)]).toEqual(shares);
    },
  );

  it('rejects an unsupported value with the variable name and a hint', () => {
    expect(() => chooseSampler(undefined, { OTEL_TRACES_SAMPLER: 'xray' })).toThrow(
      /OTEL_TRACES_SAMPLER.*xray.*--trace-ratio/,
    );
    const half = { OTEL_TRACES_SAMPLER: 'traceidratio', OTEL_TRACES_SAMPLER_ARG: '50%' };
    expect(() => chooseSampler(undefined, half)).toThrow(/OTEL_TRACES_SAMPLER_ARG.*from 0 to 1/);
  });
});

it("accepts a ratio from 0 to 1, including Helm's and JavaScript's notation for small numbers", () => {
  const kindOf = (text: string): string => ratio().parse(text).kind;
  expect(['0', '1.0', '.5', '1e-05', '1e-7'].filter((text) => kindOf(text) === 'invalid')).toEqual([]);
  expect(['', '1.5', '-0.1', '1%', 'NaN'].filter((text) => kindOf(text) === 'valid')).toEqual([]);
});

it.each([
  ['localhost:4318', 'is not a valid URL'],
  ['http://localhost:4318/v1/traces', 'omit /v1/traces'],
  ['http://localhost:4318/?key=a', 'OTEL_EXPORTER_OTLP_HEADERS'],
])('rejects the endpoint %s with a fix', (text, fix) => {
  const read = readSettings(SIDECAR_SETTINGS, { flag: new Map([['--otlp-endpoint', text]]), env: new Map() });
  expect(read).toMatchObject({ problems: [expect.stringContaining(fix)] });
});
