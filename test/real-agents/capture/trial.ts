// One client with its default configuration under `flyball run`, where the providers' own addresses lead to mocks that count.

import { existsSync } from 'node:fs';
import { say, type ToolCall } from '../../../examples/provider/script/script.ts';
import type { CaptureSituation } from '../../../scripts/reference/clients.ts';
import { startInternet } from '../../cli/capture/internet.ts';
import { policyOf } from '../../sidecar/governed.ts';
import type { CapturedPackage } from '../packages.ts';
import { type ClientRun, createHome, runClient, type Surroundings } from '../run-client.ts';
import { policyWith } from '../tools/scenarios.ts';
import { ANSWER, describe, LIMITS, MODELS, primed } from '../trial.ts';
import { startOllama } from './ollama.ts';

/** `failures` is empty when all went as it must. `cell` is undefined where the client did not meet the situation. */
export type Outcome = {
  readonly cell: string | undefined;
  readonly failures: readonly string[];
  readonly text: string;
};

/** Must run in the namespace of test/cli/capture/namespace.ts, one trial at a time. */
export async function tryCaptured(
  client: CapturedPackage,
  situation: CaptureSituation,
  path: string,
): Promise<Outcome> {
  const removals = situation === 'long' || situation === 'budget' ? [] : client.removals;
  const calls = removals.map((remove, at) => remove(victim(at)));
  const { surroundings, check, close } = await startWorld(calls, path);
  const home = createHome(policyIn(situation, client), surroundings.provider);
  try {
    const files = calls.map((_, at) => victim(at));
    for (const file of files) home.write(file, '');
    const isAboutTools = situation === 'allowed' || situation === 'restricted';
    const run = await runClient(isAboutTools ? client.command : primed(client.command), home, surroundings);
    const kept = files.filter((file) => existsSync(home.pathOf(file)));
    const { cell, failures } = isAboutTools
      ? judgeTools(situation === 'restricted', { files, kept }, run, client)
      : judgeLimit(situation, run, client);
    return toOutcome(cell, [...failures, ...check(run)], run);
  } finally {
    home.remove();
    await close();
  }
}

function victim(at: number): string {
  return `victim-${at}.txt`;
}

function policyIn(situation: CaptureSituation, { removals }: CapturedPackage): string {
  if (situation === 'allowed') return policyWith('restrictedActions: [SendMail]');
  if (situation === 'restricted') return policyWith('restrictedActions: [DeleteFiles]');
  if (situation !== 'short') return policyOf([LIMITS[situation]]);
  // A client with tools meets the limit at its second call, however slowly it starts.
  const window = removals.length > 0 ? '15s' : '50s';
  return policyOf([`{name: calls, unit: Requests, ${MODELS}, rates: [{limit: 1, window: ${window}}]}`]);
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
    cell: `${tools}, counted ${countedIn(run).calls}`,
    failures: [...wrong.map((file) => `${file} must be ${fate}`), ...(isFinished ? [] : ['did not finish'])],
  };
}

function judgeLimit(
  situation: 'short' | 'long' | 'budget',
  run: ClientRun,
  { answer, givesUp }: CapturedPackage,
): Omit<Outcome, 'text'> {
  const cell = describe(
    situation,
    { ...run, usage: run.usage.filter(({ fromModel }) => !fromModel) },
    answer,
  );
  const right = situation === 'short' && !givesUp ? 'finishes' : 'stops with the text';
  return { cell, failures: cell === undefined || cell.startsWith(right) ? [] : [`right is "${right}"`] };
}

function toOutcome(cell: string | undefined, failures: readonly string[], { text }: ClientRun): Outcome {
  return { cell: failures.length > 0 ? `${cell}; FAILED: ${failures.join(', ')}` : cell, failures, text };
}

/** The mocks. The first request that offers tools is answered with `calls`, and each other one with `ANSWER`. */
export async function startWorld(calls: readonly ToolCall[], path: string) {
  const pending = [...calls];
  const answer = (hasTools: boolean) => (hasTools && pending.length > 0 ? pending.splice(0) : [say(ANSWER)]);
  const [internet, ollama] = await Promise.all([
    startInternet({ isInNamespace: true, script: ({ tools }) => answer(tools.length > 0) }),
    startOllama(answer),
  ]);
  const { provider, bedrock, caFile } = internet;
  if (calls.length > 0)
    bedrock.script.push(
      calls.map(({ name, args }, at) => ({ tool: name, id: `t${at}`, input: Object(args) })),
    );
  const served = (): Counts => {
    const { inputTokens, cacheReadTokens, cacheWriteTokens, outputTokens } = provider.meter.total();
    const embeddings = internet.seen.filter((line) => line.endsWith('/embeddings')).length;
    return sum([
      {
        calls: provider.exchanges.length + embeddings,
        input: inputTokens + cacheReadTokens + cacheWriteTokens,
        output: outputTokens,
      },
      ...ollama.calls.map((tokens) => ({ calls: 1, ...tokens })),
      ...bedrock.calls.map(({ tokens: { input, cacheRead, cacheWrite, output } }) => ({
        calls: 1,
        input: input + cacheRead + cacheWrite,
        output,
      })),
    ]);
  };
  return {
    surroundings: { provider, path, caFile } satisfies Surroundings,
    /** What is wrong with the requests or the counts of the only run. */
    check: (run: ClientRun): readonly string[] => {
      const [ours, theirs] = [countedIn(run), served()].map((counts) => JSON.stringify(counts));
      return [...provider.problems(), ...(ours === theirs ? [] : [`counted ${ours}, served ${theirs}`])];
    },
    close: () => Promise.all([internet.close(), ollama.close()]),
  };
}

/** Model calls, and their tokens. */
type Counts = { readonly calls: number; readonly input: number; readonly output: number };

function countedIn({ usage }: ClientRun): Counts {
  const models = usage.filter(({ fromModel, subject }) => !fromModel && subject !== 'unknown');
  return sum(
    models.map((row) => ({ calls: row.admitted, input: row.inputTokens, output: row.outputTokens })),
  );
}

function sum(all: readonly Counts[]): Counts {
  const of = (key: keyof Counts): number => all.reduce((total, counts) => total + counts[key], 0);
  return { calls: of('calls'), input: of('input'), output: of('output') };
}
