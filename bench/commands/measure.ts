// Measures one row of the benchmark `commands`.

import { temporaryFolder } from '../checkout.ts';
import type { Comparison, Row } from '../rows.ts';
import { alternate } from '../slices.ts';
import { type TimedCommand, timeCommand } from '../timed-command.ts';

/** A tenfold input runs once, because it takes up to half a minute. */
const INPUTS = { usual: { scale: 1, rounds: 3 }, tenfold: { scale: 10, rounds: 1 } };
/** The reference is short, so the mean of several runs is taken. */
const REFERENCE_RUNS = 3;

/** The arguments of Node for each reference. */
const REFERENCES = {
  node: ['-e', '0'],
  parse: [
    '-e',
    "for (const line of fs.readFileSync('log.jsonl', 'utf8').split('\\n')) line && JSON.parse(line)",
  ],
};

/** Writes an input into a home folder. */
export type Prepare = (home: string, scale: number) => unknown;

export type CommandRow = Pick<Row, 'name' | 'goalMib'> & {
  readonly reference: keyof typeof REFERENCES;
  readonly prepare: Prepare;
  /** Runs the command once. `env.HOME` has its input. */
  run(env: NodeJS.ProcessEnv, scale: number): Promise<TimedCommand>;
  /** Whether the output shows that the command has read all of its input. */
  isComplete(output: string, scale: number): boolean;
};

/** Rows with the same input share its folder. */
const homes = new Map<Prepare, Map<number, Promise<string>>>();

function homeOf(prepare: Prepare, scale: number): Promise<string> {
  return homes.getOrInsert(prepare, new Map()).getOrInsertComputed(scale, async () => {
    const home = temporaryFolder();
    await prepare(home, scale);
    return home;
  });
}

async function compare(row: CommandRow, { scale, rounds }: typeof INPUTS.usual): Promise<Comparison> {
  const env = { PATH: process.env.PATH, HOME: await homeOf(row.prepare, scale) };
  let peakMib = 0;
  const runSubject = async (): Promise<number> => {
    const { cpuMs, peakBytes, output } = await row.run(env, scale);
    if (!row.isComplete(output, scale)) throw new Error(`incomplete output: ${output.slice(0, 1_000)}`);
    peakMib = Math.max(peakMib, peakBytes / 2 ** 20);
    return cpuMs;
  };
  const runReference = async (): Promise<number> => {
    let sumMs = 0;
    for (let run = 0; run < REFERENCE_RUNS; run++)
      sumMs += (await timeCommand([process.execPath, ...REFERENCES[row.reference]], env)).cpuMs;
    return sumMs / REFERENCE_RUNS;
  };
  const peers = [
    { name: 'subject', run: runSubject },
    { name: 'reference', run: runReference },
  ];
  const slices = await alternate(peers, rounds, async ({ run }) => ({ ms: await run() }));
  return { slices, peakMib };
}

export function toRow(row: CommandRow): Row {
  return {
    ...row,
    inputs: Object.keys(INPUTS),
    measure: async (inputs) => {
      const comparisons = new Map<string, Comparison>();
      for (const [name, input] of Object.entries(INPUTS))
        if (inputs.includes(name)) comparisons.set(name, await compare(row, input));
      return comparisons;
    },
  };
}
