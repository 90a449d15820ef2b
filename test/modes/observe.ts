// Runs every cell of the mode in its argument, inside a namespace, and prints the `Observations`.

import type { Mode } from '../../scripts/reference/modes.ts';
import { flyball } from '../cli/flyball.ts';
import { until } from '../sidecar/until.ts';
import { cellsOf, type HistoryRow, type Installation, type Outcome } from './cells.ts';
import {
  installAlwaysOn,
  installControl,
  installGateway,
  installJoin,
  installRun,
  installServe,
} from './commands.ts';
import type { Arrival } from './hosts.ts';
import { type Machine, startMachine } from './machine.ts';

export type Observations = {
  /** By the name of the cell's agent. */
  readonly outcomes: Readonly<Record<string, Outcome>>;
  readonly arrivals: readonly Arrival[];
  readonly history: readonly HistoryRow[];
};

const INSTALLERS: Record<Mode, (machine: Machine) => Installation | Promise<Installation>> = {
  run: installRun,
  'always-on': installAlwaysOn,
  serve: installServe,
  join: installJoin,
  gateway: installGateway,
  control: installControl,
  pod: async (machine) => (await import('./pod.ts')).installPod(machine),
};

const mode = process.argv[2] as Mode;
const machine = await startMachine();
const { arrivals, env } = machine;
const { startAgent, historyFlags = [], close } = await INSTALLERS[mode](machine);

async function readHistory(): Promise<{ rows: HistoryRow[]; total: { calls: number } }> {
  const words = ['usage', '--since', '2d', '--by', 'agent,upstream', '--json', ...historyFlags];
  const { out, err } = await flyball(words, { env });
  if (out === '') throw new Error(err);
  return JSON.parse(out);
}

try {
  const outcomes: Record<string, Outcome> = {};
  for (const cell of cellsOf(mode)) outcomes[cell.agent] = await startAgent(cell);
  // Servers save their history every few seconds. If calls stay missing, the test names their cells.
  const { rows } = await until(readHistory, ({ total }) => total.calls >= arrivals.length).catch(readHistory);
  process.stdout.write(JSON.stringify({ outcomes, arrivals, history: rows } satisfies Observations));
} finally {
  await close?.();
}
