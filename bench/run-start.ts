// How much CPU time does `flyball run` add to a short command?
//
// The command is curl, which makes one model call. The time includes every child process. The unit of the ratios is the
// start of Node with an empty script, measured in the same round.
// Run: make bench ONLY=run-start. BASE=COMMIT measures that commit in the same rounds.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkOut, ROOT, temporaryFolder } from './checkout.ts';
import { FreshStarts } from './fresh-starts.ts';
import { compiled } from './peers/peer.ts';
import { LOAD_CORE, startPinned } from './pinned-process.ts';
import { chatRequest } from './prompt.ts';
import { alternate } from './slices.ts';
import { type TimedCommand, timeCommand } from './timed-command.ts';

const POLICY = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: daily}
spec:
  limits: [{name: spend, unit: USD, budget: {limit: "1000.00", period: Day}}]
`;
const CALL = ['sh', '-c', 'curl -sSf -o /dev/null --json "$BODY" "$OPENAI_BASE_URL/chat/completions"'];

/** The flags of each kind of run. */
const RUNS = {
  always_on: [],
  always_on_and_budget: ['--budget', '2'],
};

type Subject = { readonly name: string; readonly words: readonly string[]; readonly home: string };

function toSubject(name: string, words: readonly string[]): Subject {
  const home = temporaryFolder();
  mkdirSync(join(home, '.config/flyball/policies'), { recursive: true });
  writeFileSync(join(home, '.config/flyball/policies/daily.yaml'), POLICY);
  return { name, words, home };
}

function runsOf(checkout: string, suffix: string): Subject[] {
  const run = [join(checkout, 'bin/flyball'), 'run', '--port', '0', '--health-port', '0'];
  return Object.entries(RUNS).map(([name, flags]) =>
    toSubject(name + suffix, [...run, ...flags, '--', ...CALL]),
  );
}

function measure({ words, home }: Subject, origin: string): Promise<TimedCommand> {
  const env = {
    PATH: process.env.PATH,
    HOME: home,
    OPENAI_BASE_URL: `${origin}/v1`,
    BODY: String(chatRequest(1_024, false)),
  };
  return timeCommand(words, env);
}

const { BASE } = process.env;
const subjects = [
  toSubject('bare', CALL),
  toSubject('node', [process.execPath, '-e', '']),
  ...runsOf(ROOT, ''),
  ...(BASE ? runsOf(checkOut(BASE), '_base') : []),
];
const upstream = await startPinned(LOAD_CORE, [process.execPath, compiled('upstream.js')]);
try {
  const runEach = () =>
    alternate(subjects, 1, async (each) => ({ cpuMs: (await measure(each, upstream.firstLine)).cpuMs }));
  // The first round creates the state in each home.
  await runEach();
  const starts = await FreshStarts.measure(15, runEach);
  const names = subjects.map(({ name }) => name);
  starts.printTable('one model call', names, { 'CPU ms': (start, name) => start.median(name, 'cpuMs') });
  for (const name of Object.keys(RUNS)) {
    starts.printRatio(`run_${name}_vs_node`, (start) => start.ratio(name, 'node', 'cpuMs'));
    if (BASE) starts.printRatio(`run_${name}_vs_base`, (start) => start.ratio(name, `${name}_base`, 'cpuMs'));
  }
} finally {
  await upstream.stop();
}
