// What does each kind of runaway waste before it is slowed and stopped, and what do the rules cost?
//
// The kinds are synthetic, and some of them were used to tune the rules' constants. So this shows that the code follows
// the rules, not how well the rules work in production.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { type HashedCall, RunawayRules } from '../core/runaways/runaway-rules.ts';
import { runToCompletion } from '../lib/runtime/slices.ts';
import { JsonScan } from '../sidecar/protocol/json/json-scan.ts';
import { chat } from '../sidecar/protocol/openai/chat/endpoint.ts';
import { turns } from '../sidecar/protocol/openai/chat/turns.ts';
import { readTurnInSteps } from '../sidecar/protocol/turns/turn-reader.ts';
import { leastNanoseconds } from './least-nanoseconds.ts';
import { median, percentile } from './percentile.ts';
import { printRatio, printTable } from './report.ts';
import { HEALTHY, RUNAWAYS } from './runaway-kinds.ts';
import { play } from './runaway-play.ts';

const SUBJECTS = 1_000;

function spread(values: readonly number[], digits: number): string {
  if (!Number.isFinite(median(values))) return 'never';
  return `${median(values).toFixed(digits)} (${percentile(values, 95).toFixed(digits)})`;
}

/** Builds a subagent's call, to which all three runaway rules apply. */
function toCall(subject: number, turn: number): HashedCall {
  const news = [{ call: turn, same: turn + 1, alike: turn + 1, failure: 0, wording: 0, lines: 0 }];
  const move = { kind: 'call', call: turn, result: turn } as const;
  const lineage = { family: subject, agent: subject, parent: -1 };
  return { conversation: subject, target: 1, turn: { length: turn, news, move }, lineage };
}

function rulesNanoseconds(): number {
  const rules = new RunawayRules();
  const calls = Array.from({ length: 50 * SUBJECTS }, (_, at) =>
    toCall(at % SUBJECTS, Math.floor(at / SUBJECTS)),
  );
  return leastNanoseconds(calls, (call) => {
    const verdict = rules.judge(call, 0, true);
    rules.recordResponse(call, 200, undefined, 0);
    rules.spent(call, 1);
    return verdict === undefined ? 1 : 0;
  });
}

/** The memory per subject. Each subject is its own family and has been denied nine times. */
function bytesOfSubject(): number {
  setFlagsFromString('--expose-gc');
  const collect: () => void = runInNewContext('gc');
  const used = (): number => {
    collect();
    collect();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  };
  const subjects = 8 * SUBJECTS;
  const before = used();
  const rules = new RunawayRules();
  for (let at = 0; at < 9 * subjects; at += 1) {
    const call = toCall(at % subjects, 1);
    rules.judge(call, at, true);
    rules.recordResponse(call, 429, undefined, at);
  }
  const bytes = used() - before;
  rules.spent(toCall(0, 1), 0);
  return bytes / subjects;
}

function readingRow(turnCount: number): string[] {
  const content = 'A line of a file, with the number 12 in it.\n'.repeat(45);
  const history = Array.from({ length: turnCount }, (_, at) => [
    { role: 'assistant', tool_calls: [{ id: `c${at}`, function: { name: 'read', arguments: '{}' } }] },
    { role: 'tool', tool_call_id: `c${at}`, content },
  ]);
  const body = Buffer.from(JSON.stringify({ messages: [{ role: 'user', content }, ...history.flat()] }));
  const parsed = chat.parseRequest(body);
  if (parsed.kind === 'invalid') throw new Error(parsed.problem);
  const bounds = parsed.facts.itemBounds ?? [];
  const rounds = Array.from({ length: 30 }, () => {
    const startedMs = performance.now();
    for (let at = 0; at < 200; at += 1) runToCompletion(readTurnInSteps(new JsonScan(body), turns, bounds));
    return (performance.now() - startedMs) * 5;
  });
  return [
    `fingerprints of a request of ${Math.round(body.length / 1_024)} KiB`,
    `${Math.min(...rounds).toFixed(0)} us`,
  ];
}

const bytes = bytesOfSubject();
const nanoseconds = rulesNanoseconds();
printTable(
  ['runaway: median (95 %)', 'calls until slowed', 'dollars', 'calls until stopped', 'dollars'],
  Object.entries(RUNAWAYS).map(([name, kind]) => [
    name,
    ...[play(kind, 'slowed'), play(kind, 'stopped')].flatMap((wastes) => [
      spread(
        wastes.map(({ calls }) => calls),
        0,
      ),
      spread(
        wastes.map(({ dollars }) => dollars),
        2,
      ),
    ]),
  ]),
);
console.log();
printTable(
  ['healthy', 'runs slowed'],
  Object.entries(HEALTHY).map(([name, kind]) => {
    const runs = play(kind, 'slowed');
    return [name, `${runs.filter(({ calls }) => Number.isFinite(calls)).length} of ${runs.length}`];
  }),
);
console.log();
printTable(
  ['cost', ''],
  [
    ['the rules, a call', `${nanoseconds.toFixed(0)} ns`],
    ['a subject', `${bytes.toFixed(0)} bytes`],
    readingRow(1),
    readingRow(100),
  ],
);
printRatio('runaway-rules-us', nanoseconds / 1_000);
printRatio('runaway-mib-per-1000-subjects', (bytes * SUBJECTS) / 2 ** 20);
