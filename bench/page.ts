// How much does an open web UI slow down agents' calls?
//
// Sends the calls of proxy.ts through one `flyball run --open`, alternately with no web UI client and with ten. Each
// client polls like the real web UI: the overview every 2 s, and the rows every 10 s.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { load } from './load.ts';
import { FLYBALL, POLICIES } from './peers/flyball.ts';
import { chatUrl, compiled, withoutProxies } from './peers/peer.ts';
import { LOAD_CORE, SUBJECT_CORE, startPinned } from './pinned-process.ts';
import { chatRequest } from './prompt.ts';
import { printRatio, printTable } from './report.ts';
import { alternate } from './slices.ts';

const ROUNDS = 15;
/** Each page polls the overview at this interval, and the rows at every fifth poll. */
const SECONDS = 2;
const WARM_UP_SECONDS = 10;
const CONNECTIONS = 32;
const PEERS = [
  { name: 'no page', pages: 0 },
  { name: 'ten pages', pages: 10 },
] as const;

async function poll(pageUrl: string, pages: number): Promise<void> {
  const ask = async (path: string): Promise<void> => {
    const response = await fetch(`${pageUrl}v1/page/${path}`);
    if (!response.ok) throw new Error(await response.text());
    await response.arrayBuffer();
  };
  const polls = Array.from({ length: pages }, async (_, at) => {
    await pause((at * SECONDS * 1_000) / pages);
    await Promise.all([ask('overview'), at % 5 === 0 && ask('rows')]);
  });
  await Promise.all(polls);
}

const folder = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
writeFileSync(join(folder, 'bench.yaml'), POLICIES);
writeFileSync(join(folder, 'browser'), 'echo "$1" > "$0.opened"');
const upstream = await startPinned(LOAD_CORE, [process.execPath, compiled('upstream.js')]);
const opened = join(folder, 'browser.opened');
const flyball = await startPinned(
  SUBJECT_CORE,
  [
    ...[
      FLYBALL,
      'run',
      '--open',
      '--policies',
      folder,
      '--port',
      '0',
      '--health-port',
      '0',
      '--summary',
      'none',
    ],
    ...[
      '--',
      'sh',
      '-c',
      'until [ -s "$0" ]; do sleep 0.1; done; echo "$FLYBALL_URL $(cat "$0")"; exec cat',
      opened,
    ],
  ],
  {
    ...withoutProxies(process.env),
    OPENAI_BASE_URL: `${upstream.firstLine}/v1`,
    XDG_STATE_HOME: folder,
    BROWSER: `sh ${folder}/browser`,
  },
);
try {
  const [callUrl = '', pageUrl = ''] = flyball.firstLine.split(' ');
  const request = { url: chatUrl(`${callUrl}/openai/v1`), body: chatRequest(1_024, false) };
  await Promise.all([load(request, CONNECTIONS, WARM_UP_SECONDS), poll(pageUrl, 10)]);
  const slices = await alternate(PEERS, ROUNDS, async ({ pages }) => {
    const [result] = await Promise.all([load(request, CONNECTIONS, SECONDS, flyball), poll(pageUrl, pages)]);
    return result;
  });
  console.log(`1 KB chat completion, medians of ${ROUNDS} slices of ${SECONDS} s`);
  printTable(
    ['', `c=${CONNECTIONS} calls/s`, 'p99 ms', 'CPU us/call'],
    PEERS.map(({ name }) => [
      ...[name, slices.median(name, 'perSecond').toFixed(0)],
      ...[slices.median(name, 'p99Micros') / 1_000, slices.median(name, 'cpuMicros')].map((each) =>
        each.toFixed(1),
      ),
    ]),
  );
  printRatio('cpu_per_call_ten_pages_vs_none', slices.ratio('ten pages', 'no page', 'cpuMicros'));
  printRatio('calls_per_second_ten_pages_vs_none', slices.ratio('ten pages', 'no page', 'perSecond'));
  printRatio('p99_ten_pages_vs_none', slices.ratio('ten pages', 'no page', 'p99Micros'));
} finally {
  await Promise.all([flyball.stop(), upstream.stop()]);
  rmSync(folder, { recursive: true });
}
