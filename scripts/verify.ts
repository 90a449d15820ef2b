// Checks the models in test/models/. Their properties must hold in every state, and every injected fault must violate one.
//
// `node scripts/verify.ts` checks everything. `node scripts/verify.ts --only MODEL/FAULT` prints the steps by which a
// fault violates a property.

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type Defines, searchModel } from './spin.ts';

/** The number of parallel searches. Each may use 2 GB. */
const AT_ONCE = 2;

/** The configurations that are checked without a fault. Other parameters keep the model's defaults. */
const WORLDS: readonly { readonly model: string; readonly about: string; readonly bounds: Defines }[] = [
  { model: 'claim', about: 'two replicas', bounds: {} },
  { model: 'ask', about: 'one call', bounds: {} },
  {
    model: 'ask',
    about: 'two calls',
    bounds: { ASKS: 2, BURST: 2, COST: 1, EPOCHS: 1, SESSIONS: 1 },
  },
  { model: 'share', about: 'two owners', bounds: {} },
  { model: 'share', about: 'calls that need more than the part', bounds: { ASKS: 1, EPOCHS: 1 } },
  { model: 'share', about: 'three replies', bounds: { REPLIES: 3, EPOCHS: 1 } },
  { model: 'share', about: 'three replies, two owners, of one part', bounds: { REPLIES: 3, LIMIT: 1 } },
  { model: 'aside', about: 'a key that nobody has seen', bounds: {} },
  { model: 'inherit', about: 'the share of a missing sidecar', bounds: {} },
  { model: 'missing', about: 'a missing sidecar that reports late', bounds: {} },
  { model: 'books', about: 'three owners of a budget', bounds: {} },
  { model: 'margin', about: 'calls that reach their maximum cost', bounds: {} },
  { model: 'slots', about: 'three owners, of either version', bounds: {} },
  { model: 'slots', about: 'chunks of a budget, over two periods', bounds: { BUDGET: 1 } },
];

/** One search. */
type Task = {
  readonly id: string;
  readonly model: string;
  readonly about: string;
  readonly defines: Defines;
  readonly isFaulty: boolean;
};

function fileOf(model: string): string {
  return fileURLToPath(new URL(`../test/models/${model}.pml`, import.meta.url));
}

/** Parses the faults listed below a model's `FAULT`, one per line with a description. */
function faultsOf(model: string): Task[] {
  const [, list = ''] = readFileSync(fileOf(model), 'utf8').split('#define FAULT 0\n#endif\n');
  const lines = list.split('\n\n', 1)[0]?.split('\n') ?? [];
  return lines.map((line) => {
    const [, name, about] = /^#define (\w+) \d+ +\/\* (.+) \*\/$/.exec(line) ?? [];
    if (name === undefined || about === undefined) throw new Error(`${model}.pml has no fault in: ${line}`);
    return { id: `${model}/${name}`, model, about, defines: { FAULT: name }, isFaulty: true };
  });
}

function allTasks(): Task[] {
  const models = [...new Set(WORLDS.map(({ model }) => model))];
  const worlds = WORLDS.map(({ model, about, bounds }) => {
    return { id: model, model, about, defines: bounds, isFaulty: false };
  });
  return [...worlds, ...models.flatMap(faultsOf)];
}

/** Runs one search and prints its result. Returns false if the result is not the expected one. */
async function check({ id, model, about, defines, isFaulty }: Task): Promise<boolean> {
  const startedMs = Date.now();
  const { states, counterexample } = await searchModel(fileOf(model), defines);
  const seconds = ((Date.now() - startedMs) / 1_000).toFixed(1);
  const isRight = (counterexample !== undefined) === isFaulty;
  const found = counterexample === undefined ? 'holds' : `broken after ${counterexample.length - 1} steps`;
  console.log(
    `${isRight ? 'ok' : 'WRONG'}  ${id}: ${found}  (${about}; ${states.toLocaleString('en')} states, ${seconds} s)`,
  );
  if (!isRight && counterexample !== undefined)
    console.log(counterexample.map((step) => `    ${step}`).join('\n'));
  return isRight;
}

async function show(id: string): Promise<void> {
  const faults = allTasks().filter(({ isFaulty }) => isFaulty);
  const fault = faults.find((each) => each.id === id);
  if (fault === undefined)
    throw new Error(`there is no fault ${id}; there are ${faults.map((each) => each.id).join(', ')}`);
  const { counterexample } = await searchModel(fileOf(fault.model), fault.defines);
  console.log([`${fault.about}:`, ...(counterexample ?? ['nothing is broken'])].join('\n'));
}

async function checkAll(): Promise<void> {
  const waiting = allTasks();
  const count = waiting.length;
  let right = 0;
  const work = async (): Promise<void> => {
    for (let task = waiting.shift(); task !== undefined; task = waiting.shift()) {
      if (await check(task)) right += 1;
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
  console.log(`${right} of ${count} searches came out as they should`);
  if (right < count) process.exitCode = 1;
}

const only = process.argv.indexOf('--only');
try {
  await (only < 0 ? checkAll() : show(process.argv[only + 1] ?? ''));
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(1);
}
