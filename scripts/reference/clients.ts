// The tables about clients: what differs from the default, and what real packages did.

import { readFileSync } from 'node:fs';
import { CLIENTS, type Client } from '../../lib/agent-env/clients.ts';
import { ALLOWED_DIFFERENCES } from './allowed-differences.ts';
import { code, type Sections, table } from './markdown.ts';

/** The situations that a client is tested in, by column name. */
const CLIENT_SITUATIONS = {
  fits: 'a limit it fits into',
  held: 'held for up to 50 s',
  short: 'denied for up to 50 s',
  long: 'denied for 30 min',
  budget: 'out of budget',
  forbidden: 'forbidden',
} as const;

export type ClientSituation = keyof typeof CLIENT_SITUATIONS;

/** The situations that a tool call that deletes a file is tested in, by column name. */
const TOOL_SITUATIONS = {
  allowed: 'allowed',
  alone: 'forbidden, alone',
  beside: 'forbidden, beside an allowed call',
  thinking: 'forbidden, between thinking blocks',
  held: 'limit used up for 15 s',
  usedUp: 'limit used up for 30 min',
} as const;

export type ToolSituation = keyof typeof TOOL_SITUATIONS;

/** The situations that a client without a base URL is tested in, by column name. */
const CAPTURE_SITUATIONS = {
  allowed: 'deleting is allowed',
  restricted: 'deleting is forbidden',
  short: 'limit used up for under a minute',
  long: CLIENT_SITUATIONS.long,
  budget: CLIENT_SITUATIONS.budget,
  dollars: 'out of dollars for today',
  longName: 'the same, with a policy name of 247 characters',
  stopped: 'stopped',
} as const;

export type CaptureSituation = keyof typeof CAPTURE_SITUATIONS;

/** The capture modes that an agent in a pod is tested in, by column name: the default, and then the weakest first. */
export const POD_SITUATIONS = {
  auto: '`auto` (default)',
  off: '`off`',
  hooks: '`hooks`',
  all: '`all`',
} as const;

export type PodSituation = keyof typeof POD_SITUATIONS;

/** The situations that an agent's terminal UI is tested in, one after the other in one home, by column name. */
const TERMINAL_SITUATIONS = {
  runFirst: 'a run, and the agent alone beside it',
  before: 'alone, which leaves its server',
  run: 'a run',
  otherStarts: 'started in other ways',
  needServer: 'commands that need the server',
  topUp: 'the budget ends',
  after: 'alone again',
  twoRuns: 'two runs at once',
  planCeiling: 'a plan ceiling',
} as const;

export type TerminalSituation = keyof typeof TERMINAL_SITUATIONS;

/** The columns of the differential test's report. */
const DIFFERENCES = { compared: 'compared', differences: 'differences' } as const;

/** The observed behaviour of one package, written by `make clients`. A situation that was not run is absent. */
export type SeenClient = {
  readonly name: string;
  readonly version: string;
  readonly cells: Readonly<Record<string, string | undefined>>;
};

/** The table of docs/reference/errors.md. */
export const CLIENT_SECTIONS: Sections = { clients: renderClients() };

/** The tables of test/real-agents/README.md. */
export const TRIAL_SECTIONS: Sections = {
  'seen-clients': renderSeen(CLIENT_SITUATIONS, 'real-agents'),
  'seen-tools': renderSeen(TOOL_SITUATIONS, 'real-agents/tools'),
  'seen-captured': renderSeen(CAPTURE_SITUATIONS, 'real-agents/capture'),
  'seen-terminal': renderSeen(TERMINAL_SITUATIONS, 'real-agents/terminal'),
  'seen-differences': renderSeen(DIFFERENCES, 'real-agents/differential'),
  'allowed-differences': table(
    ['difference', 'reason'],
    ALLOWED_DIFFERENCES.map(({ name, reason }) => [name, reason]),
  ),
};

/** The table of test/real-agents/pods/README.md. */
export const CAPTURE_SECTIONS: Sections = { 'seen-in-pods': renderSeen(POD_SITUATIONS, 'real-agents/pods') };

function renderClients(): string {
  return table(
    ['client', '`User-Agent`', 'longest hold', 'changes to denials', 'commands that start it'],
    CLIENTS.map((client) => [
      client.name,
      userAgentOf(client),
      holdOf(client),
      denialsOf(client),
      client.commands.map(code).join(', ') || '-',
    ]),
  );
}

function userAgentOf({ userAgent }: Client): string {
  if (userAgent === undefined) return '-';
  return code(userAgent.source.replaceAll('\\/', '/'));
}

function holdOf({ holdMs, prefersHold }: Client): string {
  if (holdMs === undefined) return '-';
  return `${holdMs / 1_000} s${prefersHold ? ', always' : ''}`;
}

function denialsOf({ denials = {} }: Client): string {
  if (Object.values(denials).some(({ hasNumericCode }) => hasNumericCode))
    return 'The `code` of the error is the HTTP status.';
  const list = new Intl.ListFormat('en-GB');
  const forms = Object.entries(denials).map(
    ([denyClass, { status, type, statusAtBedrock, firstWords, headers }]) => {
      const parts = [
        status ? `status ${status}` : '',
        type ? `the error type ${code(type)}` : '',
        statusAtBedrock ? `status ${statusAtBedrock} if the upstream is Bedrock` : '',
        firstWords ? `a message that begins with ${code(firstWords)}` : '',
        headers ? 'extra headers' : '',
      ].filter(Boolean);
      if (parts.length === 0)
        throw new Error(`cannot describe a client's ${denyClass} denial: add its fields to denialsOf`);
      return { denyClass, form: list.format(parts) };
    },
  );
  const groups = [...Map.groupBy(forms, ({ form }) => form)].map(
    ([form, same]) => `${list.format(same.map(({ denyClass }) => denyClass))} denials have ${form}.`,
  );
  return groups.join(' ') || '-';
}

/** The results that `make clients` wrote into a folder of test/. Clients that behaved alike share a row. */
function renderSeen(columns: Readonly<Record<string, string>>, folder: string): string {
  const file = new URL(`../../test/${folder}/results.json`, import.meta.url);
  const seen: readonly SeenClient[] = JSON.parse(readFileSync(file, 'utf8'));
  const cellsOf = ({ cells }: SeenClient): string[] =>
    Object.keys(columns).map((situation) => cells[situation] ?? 'not run');
  const rows = [...Map.groupBy(seen, (client) => cellsOf(client).join('\n'))].map(([cells, clients]) => [
    clients.map(({ name, version }) => `${name} ${version}`.trim()).join('; '),
    ...cells.split('\n'),
  ]);
  return table(['clients', ...Object.values(columns)], rows);
}
