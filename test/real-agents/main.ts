// `make clients`: runs real packages under `flyball run` and writes the results.json files for
// test/real-agents/README.md. CLIENT selects packages by name prefix, and TABLE selects one of `TABLES`. Other results
// are kept. With LATEST, the terminal table uses the newest agents, and saves nothing. The tools and differences tables
// also record the tools that the agents offer. Exits with 1 if a trial fails.

import { readFileSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { createProvider } from '../../examples/provider/provider.ts';
import type { ClientSituation, SeenClient } from '../../scripts/reference/clients.ts';
import { MockSockets } from '../sidecar/front-ends/websocket/mock-sockets.ts';
import { startBedrock } from '../sidecar/protocol/bedrock/mock/bedrock.ts';
import { followGuide } from './capture/guide.ts';
import { tryCaptured } from './capture/trial.ts';
import { compareRuns } from './differential/compare-runs.ts';
import { COMPARED_PROGRAMS } from './differential/programs.ts';
import { withFileLock } from './file-lock.ts';
import { NOTED_AGENTS, tryNotes } from './notes/trial.ts';
import type { Outcome } from './outcome.ts';
import {
  CAPTURED_PACKAGES,
  type ClientPackage,
  FOLDER,
  PACKAGES,
  PROGRAMS,
  TOOL_PACKAGES,
} from './packages.ts';
import { runRowsInParallel } from './parallel.ts';
import { PLANTED_AGENTS } from './planted/agents.ts';
import { tryPlanted } from './planted/trial.ts';
import { POD_PACKAGES } from './pods/agents.ts';
import { tryInPod } from './pods/trial.ts';
import { captureSituationsOf, toolSituationsOf } from './situations.ts';
import { CLAUDE_CODE, CODEX, LATEST_FOLDER, TERMINAL_AGENTS } from './terminal/agents.ts';
import { tryTerminal } from './terminal/trial.ts';
import { recordOffers, type SentRequest } from './tools/offers.ts';
import { STARTER_AGENTS, tryStarter } from './tools/starter.ts';
import { tryTools } from './tools/trial.ts';
import { tryClient } from './trial.ts';

/** They run in pairs. With more at once, a client that starts slowly would find its limit refilled. */
const LIMIT_SITUATIONS: readonly ClientSituation[] = ['held', 'short', 'fits', 'long', 'budget', 'forbidden'];

type Named = { readonly name: string };

const GUIDE: Named = { name: 'OpenClaw (guide)' };

const TABLES = [
  'limits',
  'tools',
  'starter',
  'planted',
  'capture',
  'pods',
  'notes',
  'differences',
  'terminal',
];

/** parallel.ts sets ROW to the exact name of a row. */
const { CLIENT = '', TABLE = '', LATEST, ROW } = process.env;

let selectedCount = 0;

if (Object.keys(networkInterfaces()).some((name) => name !== 'lo')) {
  console.error(
    'These programs must reach nobody: start them with `make clients`, where there is loopback alone.',
  );
  process.exit(2);
}
const names = [
  ...PACKAGES,
  ...TOOL_PACKAGES,
  ...POD_PACKAGES,
  ...NOTED_AGENTS,
  ...PLANTED_AGENTS,
  ...COMPARED_PROGRAMS,
  ...TERMINAL_AGENTS,
  GUIDE,
].map(({ name }) => name);
if (!['', ...TABLES].includes(TABLE) || !names.some((name) => name.startsWith(CLIENT))) {
  console.error(
    `TABLE takes one of ${TABLES.join(', ')}, and CLIENT the start of one of these:\n${names.join('\n')}`,
  );
  process.exit(2);
}
// The rows of these two tables run sequentially, because two trials of a row already keep two cores busy.
for (const client of select('limits', PACKAGES)) {
  const cells = await runRow(client, LIMIT_SITUATIONS, 2, async (situation) => {
    const sockets = new MockSockets();
    const provider = await createProvider({ onUpgrade: sockets.onUpgrade });
    const bedrock = client.name.startsWith('Bedrock') ? await startBedrock() : undefined;
    const surroundings = { provider, path: PROGRAMS, bedrockUrl: bedrock?.url };
    try {
      const cell = report(await tryClient(client, situation, surroundings));
      return sockets.handshakes.length > 0 ? `${cell}, WebSocket` : cell;
    } finally {
      await Promise.all([provider.close(), bedrock?.close()]);
    }
  });
  await saveRow('results.json', PACKAGES, client, cells);
}
for (const client of select('tools', TOOL_PACKAGES)) {
  const cells = await runRow(client, toolSituationsOf(client), 2, async (situation) => {
    const { requests, ...outcome } = await tryTools(client, situation, PROGRAMS);
    if (situation === 'allowed' && outcome.failures.length === 0) await saveOffers(client, requests);
    return report(outcome);
  });
  await saveRow('tools/results.json', TOOL_PACKAGES, client, cells);
}
await runTable('starter', STARTER_AGENTS, async (agent) =>
  console.log(`${agent.name}, starter: ${report(await tryStarter(agent, PROGRAMS))}`),
);
await runTable('planted', PLANTED_AGENTS, async (agent) =>
  console.log(`${agent.name}, planted addresses: ${report(await tryPlanted(agent, FOLDER))}`),
);
await runTable('capture', [GUIDE, ...CAPTURED_PACKAGES], async (row) => {
  const client = CAPTURED_PACKAGES.find((each) => each === row);
  if (client === undefined) return console.log(`${row.name}: ${report(await followGuide(PROGRAMS))}`);
  // One trial at a time, because they use the same addresses.
  const cells = await runRow(client, captureSituationsOf(client), 1, async (situation) =>
    report(await tryCaptured(client, situation, PROGRAMS)),
  );
  await saveRow('capture/results.json', CAPTURED_PACKAGES, client, cells);
});
await runTable('pods', POD_PACKAGES, async (client) => {
  const cells: Record<string, string | undefined> = {};
  for await (const [mode, outcome] of tryInPod(client, PROGRAMS)) cells[mode] = report(outcome);
  console.log(`${client.name} ${client.version}, in a pod: ${JSON.stringify(cells)}`);
  await saveRow('pods/results.json', POD_PACKAGES, client, cells);
});
await runTable('notes', NOTED_AGENTS, async (agent) =>
  console.log(`${agent.name}, notes: ${report(await tryNotes(agent))}`),
);
await runTable('differences', COMPARED_PROGRAMS, async (program) => {
  const { compared, allowed, unexplained, requestsAlone } = await compareRuns(program, PROGRAMS);
  const failed = unexplained.length > 0 ? [`FAILED: ${unexplained.length} more`] : [];
  const differences = [...allowed, ...failed].join(', ') || 'none';
  console.log(`${program.name} ${program.version}: ${compared}; differences: ${differences}`);
  reportFailures(unexplained);
  if (unexplained.length === 0 && CAPTURED_PACKAGES.some(({ name }) => name === program.name))
    await saveOffers(program, requestsAlone);
  await saveRow('differential/results.json', COMPARED_PROGRAMS, program, { compared, differences });
});
await runTable('terminal', TERMINAL_AGENTS, async (agent) => {
  const installed = LATEST ? LATEST_FOLDER : FOLDER;
  // The wait for a reset takes 90 s, so one agent of each plan does it. Every agent continues after a top-up.
  const awaitsReset = agent === CLAUDE_CODE || agent === CODEX;
  const { cells, failures } = await tryTerminal(agent, { installed, awaitsReset });
  console.log(`${agent.name}, terminal: ${Object.values(cells).join('; ')}`);
  reportFailures(failures);
  if (!LATEST) await saveRow('terminal/results.json', TERMINAL_AGENTS, agent, cells);
});
if (selectedCount === 0) {
  console.error(`no row of the table "${TABLE}" starts with "${CLIENT}"`);
  process.exitCode = 2;
}

/** Returns the rows of a table that this process must run. */
function select<Row extends Named>(table: string, rows: readonly Row[]): readonly Row[] {
  if (TABLE !== '' && TABLE !== table) return [];
  const selected = rows.filter(({ name }) => (ROW === undefined ? name.startsWith(CLIENT) : name === ROW));
  selectedCount += selected.length;
  return selected;
}

/** Runs the selected rows of a table. If there are several, each runs in a process of its own. */
async function runTable<Row extends Named>(
  table: string,
  rows: readonly Row[],
  tryRow: (row: Row) => Promise<void>,
): Promise<void> {
  const selected = select(table, rows);
  if (selected.length > 1 && ROW === undefined) await runRowsInParallel(table, selected);
  else for (const row of selected) await tryRow(row);
}

function report({ cell, failures, text }: Outcome): string | undefined {
  if (failures.length > 0) {
    console.error(text);
    process.exitCode = 1;
  }
  return cell;
}

function reportFailures(failures: readonly string[]): void {
  report({ cell: undefined, failures, text: failures.join('\n') });
}

async function saveOffers({ name }: Named, requests: readonly SentRequest[]): Promise<void> {
  reportFailures((await recordOffers(name, requests)).map((failure) => `${name}, offers: ${failure}`));
}

/** Runs a client's situations, `atOnce` of them at a time, and returns its cells. */
async function runRow<Situation extends string>(
  client: ClientPackage,
  situations: readonly Situation[],
  atOnce: number,
  tryCell: (situation: Situation) => Promise<string | undefined>,
): Promise<SeenClient['cells']> {
  const run = async (situation: Situation) => {
    const cell = await tryCell(situation);
    console.log(`${client.name} ${client.version}, ${situation}: ${cell}`);
    return [situation, cell] as const;
  };
  const cells = [];
  for (let at = 0; at < situations.length; at += atOnce)
    cells.push(...(await Promise.all(situations.slice(at, at + atOnce).map(run))));
  return Object.fromEntries(cells);
}

/** Replaces one client's row, and keeps the others. */
function saveRow(
  file: string,
  clients: readonly ClientPackage[],
  client: ClientPackage,
  cells: SeenClient['cells'],
): Promise<void> {
  const url = new URL(file, import.meta.url);
  const seen = { name: client.name, version: client.version, cells };
  return withFileLock(url, () => {
    const known: readonly SeenClient[] = [seen, ...JSON.parse(readFileSync(url, 'utf8'))];
    const rows = clients.map(
      ({ name, version }) =>
        known.find((row) => row.name === name && row.version === version) ?? { name, version, cells: {} },
    );
    writeFileSync(url, `${JSON.stringify(rows, null, 2)}\n`);
  });
}
