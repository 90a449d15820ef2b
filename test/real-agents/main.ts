// `make clients`: runs real packages under `flyball run` and writes the results.json files for
// docs/reference/errors.md. CLIENT selects packages by name prefix, and TABLE selects one of `TABLES`. Other results
// are kept. With LATEST, the terminal table uses the newest agents, and saves nothing. Exits with 1 if a trial fails.

import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { createProvider } from '../../examples/provider/provider.ts';
import type {
  CaptureSituation,
  ClientSituation,
  SeenClient,
  ToolSituation,
} from '../../scripts/reference/clients.ts';
import { MockSockets } from '../sidecar/front-ends/websocket/mock-sockets.ts';
import { startBedrock } from '../sidecar/protocol/bedrock/mock/bedrock.ts';
import { until } from '../sidecar/until.ts';
import { followGuide } from './capture/guide.ts';
import { tryCaptured } from './capture/trial.ts';
import { compareRuns } from './differential/compare-runs.ts';
import { COMPARED_PROGRAMS } from './differential/programs.ts';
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
import { POD_PACKAGES } from './pods/agents.ts';
import { tryInPod } from './pods/trial.ts';
import { LATEST_FOLDER, TERMINAL_AGENTS, type TerminalAgent } from './terminal/agents.ts';
import { tryTerminal } from './terminal/trial.ts';
import { recordOffers } from './tools/offers.ts';
import { STARTER_AGENTS, tryStarter } from './tools/starter.ts';
import { tryTools } from './tools/trial.ts';
import { tryClient } from './trial.ts';

/** At most two run concurrently, because a client that starts slowly would find its limit refilled. */
const LIMIT_PAIRS: readonly ClientSituation[][] = [
  ['held', 'short'],
  ['fits', 'long'],
  ['budget', 'forbidden'],
];
const TOOL_PAIRS: readonly ToolSituation[][] = [
  ['allowed', 'alone'],
  ['beside', 'thinking'],
  ['held', 'usedUp'],
];
/** These run sequentially, because they use the same addresses. */
const CAPTURE_STEPS: readonly CaptureSituation[][] = [
  ['allowed'],
  ['restricted'],
  ['short'],
  ['long'],
  ['budget'],
  ['dollars'],
  ['longName'],
  ['stopped'],
];
const GUIDE = 'OpenClaw (guide)';

const TABLES = [
  'limits',
  'tools',
  'starter',
  'capture',
  'pods',
  'offers',
  'notes',
  'differences',
  'terminal',
];

const { CLIENT = '', TABLE = '', LATEST } = process.env;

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
  ...COMPARED_PROGRAMS,
  ...TERMINAL_AGENTS,
]
  .map(({ name }) => name)
  .concat(GUIDE);
if (!['', ...TABLES].includes(TABLE) || !names.some((name) => name.startsWith(CLIENT))) {
  console.error(
    `TABLE takes one of ${TABLES.join(', ')}, and CLIENT the start of one of these:\n${names.join('\n')}`,
  );
  process.exit(2);
}
if ('limits'.startsWith(TABLE)) {
  await fillTable('results.json', PACKAGES, LIMIT_PAIRS, async (client, situation) => {
    const sockets = new MockSockets();
    const provider = await createProvider({ onUpgrade: sockets.onUpgrade });
    const bedrock = client.name.startsWith('Bedrock') ? await startBedrock() : undefined;
    const surroundings = { provider, path: PROGRAMS, bedrockUrl: bedrock?.url };
    const outcome = await tryClient(client, situation, surroundings).finally(() =>
      Promise.all([provider.close(), bedrock?.close()]),
    );
    const cell = report(outcome);
    return sockets.handshakes.length > 0 ? `${cell}, WebSocket` : cell;
  });
}
if ('tools'.startsWith(TABLE)) {
  await fillTable('tools/results.json', TOOL_PACKAGES, TOOL_PAIRS, async (client, situation) =>
    report(await tryTools(client, situation, PROGRAMS)),
  );
}
if ('starter'.startsWith(TABLE)) {
  for (const agent of STARTER_AGENTS.filter(({ name }) => name.startsWith(CLIENT)))
    console.log(`${agent.name}, starter: ${report(await tryStarter(agent, PROGRAMS))}`);
}
if ('capture'.startsWith(TABLE) && CLIENT === '') {
  await runRowsInParallel('capture', [{ name: GUIDE }, ...CAPTURED_PACKAGES]);
} else if ('capture'.startsWith(TABLE)) {
  await fillTable('capture/results.json', CAPTURED_PACKAGES, CAPTURE_STEPS, async (client, situation) =>
    report(await tryCaptured(client, situation, PROGRAMS)),
  );
  if (GUIDE.startsWith(CLIENT)) console.log(`${GUIDE}: ${report(await followGuide(PROGRAMS))}`);
}
if ('pods'.startsWith(TABLE)) {
  await fillRows('pods/results.json', POD_PACKAGES, async (client) => {
    const cells: Record<string, string | undefined> = {};
    for await (const [mode, outcome] of tryInPod(client, PROGRAMS)) cells[mode] = report(outcome);
    console.log(`${client.name} ${client.version}, in a pod: ${JSON.stringify(cells)}`);
    return cells;
  });
}
if ('offers'.startsWith(TABLE)) {
  for (const client of [...CAPTURED_PACKAGES, ...TOOL_PACKAGES].filter(({ name }) =>
    name.startsWith(CLIENT),
  )) {
    const failures = await recordOffers(client, PROGRAMS);
    console.log(`${client.name} ${client.version}, offers: ${failures.length > 0 ? 'FAILED' : 'recorded'}`);
    report({ cell: undefined, failures, text: failures.join('\n') });
  }
}
if ('notes'.startsWith(TABLE)) {
  for (const agent of NOTED_AGENTS.filter(({ name }) => name.startsWith(CLIENT)))
    console.log(`${agent.name}, notes: ${report(await tryNotes(agent))}`);
}
if ('differences'.startsWith(TABLE) && CLIENT === '') {
  await runRowsInParallel('differences', COMPARED_PROGRAMS);
} else if ('differences'.startsWith(TABLE)) {
  await fillRows('differential/results.json', COMPARED_PROGRAMS, async (program) => {
    const { compared, allowed, unexplained } = await compareRuns(program, PROGRAMS);
    const failed = unexplained.length > 0 ? [`FAILED: ${unexplained.length} more`] : [];
    const differences = [...allowed, ...failed].join(', ') || 'none';
    console.log(`${program.name} ${program.version}: ${compared}; differences: ${differences}`);
    report({ cell: differences, failures: unexplained, text: unexplained.join('\n') });
    return { compared, differences };
  });
}
if ('terminal'.startsWith(TABLE) && CLIENT === '') {
  await runRowsInParallel('terminal', TERMINAL_AGENTS);
} else if ('terminal'.startsWith(TABLE)) {
  const tryRow = async (agent: TerminalAgent) => {
    const installed = LATEST ? LATEST_FOLDER : FOLDER;
    const { cells, failures } = await tryTerminal(agent, { installed, awaitsReset: true });
    console.log(`${agent.name}, terminal: ${Object.values(cells).join('; ')}`);
    report({ cell: undefined, failures, text: failures.join('\n') });
    return cells;
  };
  if (LATEST)
    for (const agent of TERMINAL_AGENTS.filter(({ name }) => name.startsWith(CLIENT))) await tryRow(agent);
  else await fillRows('terminal/results.json', TERMINAL_AGENTS, tryRow);
}

function report({ cell, failures, text }: Outcome): string | undefined {
  if (failures.length > 0) {
    console.error(text);
    process.exitCode = 1;
  }
  return cell;
}

function fillTable<Client extends ClientPackage, Situation extends string>(
  file: string,
  clients: readonly Client[],
  pairs: readonly Situation[][],
  tryCell: (client: Client, situation: Situation) => Promise<string | undefined>,
): Promise<void> {
  return fillRows(file, clients, async (client) => {
    const run = async (situation: Situation) => {
      const cell = await tryCell(client, situation);
      console.log(
        `${client.name} ${client.version}, ${situation}: ${cell ?? 'too cheap to reach the budget'}`,
      );
      return [situation, cell] as const;
    };
    const cells = [];
    for (const pair of pairs) cells.push(...(await Promise.all(pair.map(run))));
    return Object.fromEntries(cells);
  });
}

/** Saves each row immediately, so that runs for different clients can share the file. */
async function fillRows<Client extends ClientPackage>(
  file: string,
  clients: readonly Client[],
  tryRow: (client: Client) => Promise<SeenClient['cells']>,
): Promise<void> {
  const url = new URL(file, import.meta.url);
  for (const client of clients.filter(({ name }) => name.startsWith(CLIENT))) {
    const seen = { name: client.name, version: client.version, cells: await tryRow(client) };
    await withLock(new URL(`${url}.lock`), () => {
      const known: readonly SeenClient[] = [seen, ...JSON.parse(readFileSync(url, 'utf8'))];
      const rows = clients.map(
        ({ name, version }) =>
          known.find((row) => row.name === name && row.version === version) ?? { name, version, cells: {} },
      );
      writeFileSync(url, `${JSON.stringify(rows, null, 2)}\n`);
    });
  }
}

/** The lock is held by the process that creates the folder. */
async function withLock(folder: URL, action: () => void): Promise<void> {
  await until(
    () => mkdirSync(folder, { recursive: true }),
    (created) => created !== undefined,
  );
  try {
    action();
  } finally {
    rmdirSync(folder);
  }
}
