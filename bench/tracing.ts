// What does the export to an OpenTelemetry collector cost a call?
//
// Sends a 1 KB chat completion through flyball: without an endpoint, and with metrics plus spans for 1 % and for 100 %
// of calls. The collector reads each export and responds immediately.
// Run: make build-bench, then npx --no-install node bench/tracing.ts

import { load } from './load.ts';
import { startFlyball } from './peers/flyball.ts';
import { compiled, withoutProxies } from './peers/peer.ts';
import { LOAD_CORE, startPinned } from './pinned-process.ts';
import { timeCells } from './repeated-calls.ts';
import { printRatio, printTable } from './report.ts';
import { alternate } from './slices.ts';

const ROUNDS = 9;
const WARM_UP_SECONDS = 6;
const MANY = 32;

const COLLECTOR = `
  const server = require('node:http').createServer((request, response) => request.resume().on('end', () => response.end()));
  server.listen(0, '127.0.0.1', () => console.log('http://127.0.0.1:' + server.address().port));
  process.stdin.resume().on('end', () => process.exit());`;

const content = 'The engine runs well. '.repeat(44);
const body = JSON.stringify({
  model: 'gpt-4.1-mini',
  max_completion_tokens: 40,
  messages: [{ role: 'user', content }],
});

const upstream = await startPinned(LOAD_CORE, [process.execPath, compiled('upstream.js')]);
const collector = await startPinned(LOAD_CORE, [process.execPath, '--eval', COLLECTOR]);

async function startPeer(name: string, ratio?: number) {
  const on = { FLYBALL_OTLP_ENDPOINT: collector.firstLine, FLYBALL_TRACE_RATIO: String(ratio) };
  const env = { ...withoutProxies(process.env), ...(ratio !== undefined && on) };
  const subject = await startFlyball(`${upstream.firstLine}/v1`, env);
  return { name, subject, url: new URL(`${subject.firstLine}/openai/v1/chat/completions`) };
}

const peers = [await startPeer('off'), await startPeer('1 %', 0.01), await startPeer('100 %', 1)];
try {
  for (const { url } of peers) await load({ url, body }, MANY, WARM_UP_SECONDS);
  const one = await alternate(peers, ROUNDS, ({ url }) => load({ url, body }, 1, 1));
  const many = await alternate(peers, ROUNDS, ({ url, subject }) => load({ url, body }, MANY, 1, subject));
  console.log(`1 KB chat completion, medians of ${ROUNDS} slices of 1 s`);
  printTable(
    ['', 'c=1 p50 us', 'p99 us', `c=${MANY} calls/s`, 'p99 ms', 'CPU us/call', 'MiB'],
    peers.map(({ name, subject }) => [
      ...timeCells(name, one, many),
      many.median(name, 'cpuMicros').toFixed(1),
      (subject.residentBytes() / 2 ** 20).toFixed(0),
    ]),
  );
  printRatio('traced_1_percent_cpu_vs_off', many.ratio('1 %', 'off', 'cpuMicros'));
  printRatio('traced_all_cpu_vs_off', many.ratio('100 %', 'off', 'cpuMicros'));
  printRatio('traced_all_p50_c1_vs_off', one.ratio('100 %', 'off', 'p50Micros'));
} finally {
  await Promise.all(peers.map(({ subject }) => subject.stop()));
  await Promise.all([upstream.stop(), collector.stop()]);
}
