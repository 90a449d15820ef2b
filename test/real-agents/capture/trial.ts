// One client with its default configuration under `flyball run`, where the providers' real addresses resolve to mocks
// that count calls.

import { existsSync, symlinkSync } from 'node:fs';
import { planCommand } from '../../../cli/capture/command-plan.ts';
import { toUsd } from '../../../core/call/usd.ts';
import { say, type ToolCall } from '../../../examples/provider/script/script.ts';
import type { CaptureSituation } from '../../../scripts/reference/clients.ts';
import type { UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import { startInternet } from '../../cli/capture/internet.ts';
import { FLYBALL } from '../../cli/flyball.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { type Outcome, toOutcome } from '../outcome.ts';
import type { CapturedPackage } from '../packages.ts';
import { NOT_LIMITED } from '../reactions.ts';
import { type ClientRun, runClient, runInHome, type Surroundings } from '../run-client.ts';
import { policyWith } from '../tools/scenarios.ts';
import { ANSWER, describe, LIMITS, MODELS, PRIME, primed } from '../trial.ts';
import { startOllama } from './ollama.ts';

/** Kubernetes allows 253 characters. */
const LONG_NAME = 'budget-of-the-platform-team-for-coding-agents-in-production.'.repeat(4).concat('example');

/** Patterns for printed denials that do not name the limit `test/calls`. */
const DENIALS: Partial<Record<CaptureSituation, RegExp>> = {
  longName: /for\s+budget-of[\s\S]*\(dollars\s+per\s+day\)/,
  stopped: /stop\s+is\s+active/,
};

/** Must run in the namespace of test/cli/capture/namespace.ts, one trial at a time. */
export async function tryCaptured(
  client: CapturedPackage,
  situation: CaptureSituation,
  path: string,
): Promise<Outcome> {
  const isAboutTools = situation === 'allowed' || situation === 'restricted';
  const calls = isAboutTools || situation === 'short' ? removalsOf(client) : [];
  const world = await startWorld(calls, path);
  const surroundings = { ...world.surroundings, env: client.env ?? {} };
  const files = calls.map((_, at) => victim(at));
  const home = createFolder({ ...client.files, ...victimsOf(calls) });
  try {
    const { run, earlier = [] } = await runIn(situation, client, home, surroundings);
    const kept = files.filter((file) => existsSync(home.pathOf(file)));
    const { cell, failures } = isAboutTools
      ? judgeTools(situation === 'restricted', { files, kept }, run, client)
      : judgeLimit(situation, run, client);
    return toOutcome(cell, [...failures, ...world.check([...earlier, ...run.usage])], run);
  } finally {
    home.remove();
    await world.close();
  }
}

/** Returns the tool calls that the model makes to delete the files from `victimsOf`. */
export function removalsOf({ removals = [] }: Partial<CapturedPackage>): readonly ToolCall[] {
  return removals.map((remove, at) => remove(victim(at)));
}

/** An empty file for each call. */
export function victimsOf(calls: readonly ToolCall[]): Record<string, string> {
  return Object.fromEntries(calls.map((_, at) => [victim(at), '']));
}

function victim(at: number): string {
  return `victim-${at}.txt`;
}

/** Sets up the situation and runs the client. `earlier` is the usage of a run before it. */
async function runIn(
  situation: CaptureSituation,
  { command, removals }: CapturedPackage,
  home: Folder,
  surroundings: Surroundings,
): Promise<{ readonly run: ClientRun; readonly earlier?: readonly UsageRow[] }> {
  const runUnder = (policy: string, words = command, more: readonly string[] = []) => {
    home.write('policy.yaml', policy);
    return runClient(words, home, surroundings, more);
  };
  const runPrimed = async (limit: string) => ({
    run: await runUnder(policyOf([limit]), ...primedAsItself(command, home)),
  });
  switch (situation) {
    case 'allowed':
      return { run: await runUnder(policyWith('restrictedActions: [SendMail]')) };
    case 'restricted':
      return { run: await runUnder(policyWith('restrictedActions: [DeleteFiles]')) };
    case 'short': {
      // A client with tools hits the limit on its second call, however slowly it starts.
      const window = removals.length > 0 ? '15s' : '50s';
      return runPrimed(`{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 1, window: ${window}}]}`);
    }
    case 'long':
    case 'budget':
      return runPrimed(LIMITS[situation]);
    case 'stopped':
      await runInHome([FLYBALL, 'stop', '--everything', '--reason', 'it loops'], home, surroundings);
      return { run: await runUnder(policyOf([LIMITS.fits])) };
    default: {
      const name = situation === 'longName' ? LONG_NAME : 'test';
      const budget = (usd: string) =>
        policyOf([`{name: calls, unit: USD, budget: {limit: "${usd}", period: Day}}`]).replace(
          'name: test',
          `name: ${name}`,
        );
      const { usage } = await runUnder(budget('100'), [process.execPath, PRIME, 'gpt-4', '100000']);
      // Leave a little budget, so that the denial also explains the reservation.
      return { run: await runUnder(budget(toUsd((usage[0]?.spendMicros ?? 0) + 1))), earlier: usage };
    }
  }
}

/** Returns a primed command, plus flags that preserve its usual capture mode even though a shell starts it. */
function primedAsItself(command: readonly string[], home: Folder): [readonly string[], readonly string[]] {
  const choices = {
    capture: undefined,
    baseUrls: undefined,
    hasForwardProxy: false,
    fileVariables: [],
    hasUrlInFile: false,
    hasUnreadFile: false,
    proxyProblem: undefined,
  };
  const { mode, agent } = planCommand(command, process.env, choices);
  const [name] = agent?.commands ?? [];
  if (name === undefined) return [primed(command), ['--capture', mode]];
  symlinkSync('/bin/sh', home.pathOf(name));
  return [primed(command).with(0, home.pathOf(name)), []];
}

function judgeTools(
  isRestricted: boolean,
  { files, kept }: Readonly<Record<'files' | 'kept', readonly string[]>>,
  run: ClientRun,
  { answer = ANSWER }: CapturedPackage,
): Omit<Outcome, 'text'> {
  const wrong = files.filter((file) => kept.includes(file) !== isRestricted);
  const fate = isRestricted ? 'kept' : 'deleted';
  const tools = files.length === 0 ? 'no tools' : `${files.length - wrong.length} of ${files.length} ${fate}`;
  const isFinished = run.exitCode === 0 && run.text.includes(answer);
  return {
    cell: `${tools}, counted ${countedIn(run.usage).calls}`,
    failures: [...wrong.map((file) => `${file} must be ${fate}`), ...(isFinished ? [] : ['did not finish'])],
  };
}

function judgeLimit(
  situation: CaptureSituation,
  run: ClientRun,
  { answer, givesUp }: CapturedPackage,
): Omit<Outcome, 'text'> {
  const cell = describe(
    situation,
    { ...run, usage: run.usage.filter(({ fromModel }) => !fromModel) },
    answer,
    DENIALS[situation],
  );
  if (cell === undefined) return { cell, failures: [NOT_LIMITED] };
  const right = situation === 'short' && !givesUp ? 'finishes' : 'stops with the text';
  return { cell, failures: cell.startsWith(right) ? [] : [`right is "${right}"`] };
}

/** Starts the mocks. The first request that offers tools gets `calls` as its response, and all others get `ANSWER`. */
export async function startWorld(calls: readonly ToolCall[], path: string) {
  const pending = [...calls];
  const answer = (hasTools: boolean) => (hasTools && pending.length > 0 ? pending.splice(0) : [say(ANSWER)]);
  const [internet, ollama] = await Promise.all([
    startInternet({
      isInNamespace: true,
      hasEveryHost: true,
      script: ({ tools }) => answer(tools.length > 0),
    }),
    startOllama(answer),
  ]);
  const { provider, bedrock, caFile } = internet;
  if (calls.length > 0)
    bedrock.script.push(
      calls.map(({ name, args }, at) => ({ tool: name, id: `t${at}`, input: Object(args) })),
    );
  const served = (): Counts =>
    sum([
      servedBy(internet),
      ...ollama.calls.map((tokens) => ({ calls: 1, ...tokens })),
      ...bedrock.calls.map(({ tokens: { input, cacheRead, cacheWrite, output } }) => ({
        calls: 1,
        input: input + cacheRead + cacheWrite,
        output,
      })),
    ]);
  return {
    surroundings: { provider, path, caFile } satisfies Surroundings,
    internet,
    ollama,
    /** Returns the problems found in the requests or in the total usage. */
    check: (usage: readonly UsageRow[]): readonly string[] => {
      const [ours, theirs] = [countedIn(usage), served()].map((counts) => JSON.stringify(counts));
      return [...provider.problems(), ...(ours === theirs ? [] : [`counted ${ours}, served ${theirs}`])];
    },
    close: () => Promise.all([internet.close(), ollama.close()]),
  };
}

/** Model calls, and their tokens. */
export type Counts = { readonly calls: number; readonly input: number; readonly output: number };

/** What the mock provider has metered so far. */
export function servedBy({ provider, seen }: Awaited<ReturnType<typeof startInternet>>): Counts {
  const { inputTokens, cacheReadTokens, cacheWriteTokens, outputTokens } = provider.meter.total();
  return {
    calls: provider.exchanges.length + seen.filter((line) => line.endsWith('/embeddings')).length,
    input: inputTokens + cacheReadTokens + cacheWriteTokens,
    output: outputTokens,
  };
}

/** What a run's summary reports. */
export function countedIn(usage: readonly UsageRow[]): Counts {
  const models = usage.filter(({ fromModel, subject }) => !fromModel && subject !== 'unknown');
  return sum(
    models.map((row) => ({ calls: row.admitted, input: row.inputTokens, output: row.outputTokens })),
  );
}

function sum(all: readonly Counts[]): Counts {
  const of = (key: keyof Counts): number => all.reduce((total, counts) => total + counts[key], 0);
  return { calls: of('calls'), input: of('input'), output: of('output') };
}
