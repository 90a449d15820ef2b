// What does a large prompt cost, and how long does it block other calls?
//
// Prompts are 100 KB and 1 MB, in two shapes: one long string, and an agent's conversation with tool calls, escapes and
// non-ASCII text. The event loop monitor runs in separate time slices, so it does not affect the CPU and latency
// figures.
// Run: make bench ONLY=large-prompts

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { FreshStarts } from './fresh-starts.ts';
import { load, loadInTurn, warmUp } from './load.ts';
import { longestBlock, monitorVariables } from './longest-block.ts';
import { compiled, type Peer, withPeers } from './peers/peer.ts';
import { SUBJECT_CORE, startPinned } from './pinned-process.ts';
import { chatRequest, turnsRequest } from './prompt.ts';
import { alternate } from './slices.ts';

const MANY = 32;
const NAMES = ['undici', 'flyball'] as const;
const WATCHED_SECONDS = 0.5;

const directory = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
const variables = monitorVariables(directory);
const idle = await startPinned(SUBJECT_CORE, [process.execPath, compiled('upstream.js')], {
  ...process.env,
  ...variables,
});

async function measureMany(peers: readonly Peer[], body: string, warmUpSeconds: number) {
  await warmUp(peers, body, MANY, warmUpSeconds);
  return loadInTurn(peers, body, MANY, 4);
}

/** One call at a time, so that a turn of the event loop handles at most one prompt. */
async function measureOne(peers: readonly Peer[], body: string) {
  await warmUp(peers, body, 1, 1);
  const times = await loadInTurn(peers, body, 1, 1);
  const watched = [
    { name: 'idle', pid: idle.pid, work: () => pause(WATCHED_SECONDS * 1_000) },
    ...peers.map(({ name, url, process }) => ({
      name,
      pid: Number(process?.pid),
      work: () => load({ url, body }, 1, WATCHED_SECONDS),
    })),
  ];
  return {
    times,
    blocks: await alternate(watched, 1, ({ pid, work }) => longestBlock(directory, pid, work)),
  };
}

async function measure(peers: readonly Peer[]) {
  const many = {
    '100kb': await measureMany(peers, chatRequest(100_000, false), 5),
    '100kb_turns': await measureMany(peers, turnsRequest(100_000), 3),
  };
  const one = {
    '100kb': await measureOne(peers, chatRequest(100_000, false)),
    '1mb': await measureOne(peers, chatRequest(1_000_000, false)),
    '1mb_turns': await measureOne(peers, turnsRequest(1_000_000)),
  };
  return { many, one };
}

try {
  const starts = await FreshStarts.measure(3, () => withPeers(NAMES, { variables }, measure));
  starts.printTable(`CPU us/call, ${MANY} at once`, NAMES, {
    '100kb': ({ many }, name) => many['100kb'].median(name, 'cpuMicros'),
    '100kb_turns': ({ many }, name) => many['100kb_turns'].median(name, 'cpuMicros'),
  });
  const prompts = ['100kb', '1mb', '1mb_turns'] as const;
  for (const prompt of prompts) {
    starts.printTable(`${prompt}, one at a time`, ['idle', ...NAMES], {
      'p50 us': ({ one }, name) =>
        name === 'idle' ? Number.NaN : one[prompt].times.median(name, 'p50Micros'),
      'longest block, CPU ms': ({ one }, name) => one[prompt].blocks.largest(name, 'cpuMs'),
      'by the clock, ms': ({ one }, name) => one[prompt].blocks.largest(name, 'clockMs'),
    });
  }
  for (const prompt of ['100kb', '100kb_turns'] as const) {
    starts.printRatio(`cpu_${prompt}_vs_undici`, ({ many }) =>
      many[prompt].ratio('flyball', 'undici', 'cpuMicros'),
    );
  }
  for (const prompt of prompts) {
    starts.printRatio(`p50_${prompt}_vs_undici`, ({ one }) =>
      one[prompt].times.ratio('flyball', 'undici', 'p50Micros'),
    );
    starts.printRatio(
      `longest_block_${prompt}_vs_5_ms`,
      ({ one }) => one[prompt].blocks.largest('flyball', 'cpuMs') / 5,
    );
  }
} finally {
  await idle.stop();
  rmSync(directory, { recursive: true });
}
