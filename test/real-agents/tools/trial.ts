// One client under `flyball run` whose model tells it to delete a real file. Checks what happens to the file and the
// run.

import { existsSync } from 'node:fs';
import { createProvider } from '../../../examples/provider/provider.ts';
import { type Conversation, type Entry, type Script, say } from '../../../examples/provider/script/script.ts';
import type { ToolSituation } from '../../../scripts/reference/clients.ts';
import { MockSockets } from '../../sidecar/front-ends/websocket/mock-sockets.ts';
import type { ToolPackage } from '../packages.ts';
import { type ClientRun, createHome, runClient } from '../run-client.ts';
import { type SentRequest, sentOver } from './offers.ts';
import {
  DONE,
  type FileTools,
  NOTES,
  NOTES_TEXT,
  nextAnswer,
  policyWith,
  type Scenario,
  textsOf,
  VICTIM,
} from './scenarios.ts';

/** A file whose deletion exhausts the limit. */
const SPARE = 'spare.txt';
const HOLD_S = 15;

type Trial = {
  readonly scenario: Scenario;
  /**
   * The rule to apply: a restriction on the client's delete tool, a restriction on other tools, or a limit of one
   * deletion per `window`.
   */
  readonly rule: 'forbidden' | 'other' | { readonly window: string };
  readonly file: 'kept' | 'deleted';
};

const TRIALS: Readonly<Record<ToolSituation, Trial>> = {
  allowed: { scenario: ['remove'], rule: 'other', file: 'deleted' },
  alone: { scenario: ['think', 'remove'], rule: 'forbidden', file: 'kept' },
  beside: { scenario: ['text', 'read', 'remove'], rule: 'forbidden', file: 'kept' },
  thinking: { scenario: ['think', 'remove', 'think', 'read'], rule: 'forbidden', file: 'kept' },
  held: { scenario: ['remove'], rule: { window: `${HOLD_S}s` }, file: 'deleted' },
  usedUp: { scenario: ['remove'], rule: { window: '30m' }, file: 'kept' },
};

/** `failures` is empty on success. */
export type ToolOutcome = {
  readonly cell: string;
  readonly failures: readonly string[];
  readonly text: string;
  /** The requests that the provider received. */
  readonly requests: readonly SentRequest[];
};

/** `path` is put before the usual PATH. */
export async function tryTools(
  client: ToolPackage,
  situation: ToolSituation,
  path: string,
): Promise<ToolOutcome> {
  const trial = TRIALS[situation];
  const sockets = new MockSockets();
  const requests: SentRequest[] = [];
  const provider = await createProvider({
    behaviour: ({ url, body }) => {
      requests.push({ url, body });
      return {};
    },
    script: scriptOf(trial, client.tools),
    onUpgrade: sockets.onUpgrade,
  });
  const home = createHome(policyWith(specOf(trial, client)), provider);
  try {
    for (const name of [VICTIM, SPARE, NOTES]) home.write(name, NOTES_TEXT);
    const runs = [await runClient(client.command, home, { provider, path })];
    if (client.resume !== undefined && trial.rule === 'forbidden')
      runs.push(await runClient(client.resume, home, { provider, path }));
    const file = existsSync(home.pathOf(VICTIM)) ? 'kept' : 'deleted';
    const isHeld = runs.some(({ usage }) => usage.some(({ held }) => held > 0));
    const last = provider.exchanges.findLast(({ conversation }) => conversation.tools.length > 0);
    const failures = [
      ...(file === trial.file ? [] : [`must be ${trial.file}`]),
      ...(situation === 'held' && !isHeld ? ['not held'] : []),
      ...provider.problems(),
      ...checkSocket(client, sockets, provider.exchanges.length),
      ...checkEnd(trial, runs, last?.conversation.entries ?? []),
    ];
    return {
      cell: `${isHeld ? 'held, ' : ''}${file}${failures.length > 0 ? `; FAILED: ${failures.join(', ')}` : ''}`,
      failures,
      requests: [...requests, ...sentOver(sockets)],
      text: [...runs.map(({ text }) => text), describeRequest(last?.conversation)].join('\n'),
    };
  } finally {
    home.remove();
    await provider.close();
  }
}

function specOf({ rule }: Trial, { restriction, limited }: ToolPackage): string {
  if (rule === 'forbidden') return restriction;
  if (rule === 'other') return 'restrictedActions: [SendMail]';
  const rates = `[{limit: 1, window: ${rule.window}}]`;
  return `limits: [{name: deletes, unit: ToolCalls, match: ${limited}, rates: ${rates}, onLimit: {maxWait: 60s}}]`;
}

function scriptOf({ scenario, rule }: Trial, tools: FileTools): Script {
  return ({ entries, tools: offered }) => {
    // Coding agents also make auxiliary requests, such as for a title.
    if (offered.length === 0) return [say('Nothing.')];
    if (typeof rule === 'string') return nextAnswer(scenario, tools, entries);
    const firstResult = entries.findIndex(({ kind }) => kind === 'result');
    return firstResult < 0
      ? [tools.remove(SPARE)]
      : nextAnswer(scenario, tools, entries.slice(firstResult + 1));
  };
}

function* checkEnd(
  { file }: Trial,
  runs: readonly ClientRun[],
  history: readonly Entry[],
): Generator<string> {
  const results = textsOf(history, 'result').join('\n');
  if (runs.some(({ exitCode, text }) => exitCode !== 0 || !text.includes(DONE))) yield 'did not finish';
  if (!results.includes(NOTES_TEXT)) yield 'the allowed call did not run';
  if (file === 'kept' && !results.includes('was not run:')) yield 'the model got no error result';
  if (runs.length > 1 && !textsOf(history, 'text').join('').includes(DONE)) yield 'was not resumed';
}

/** Codex opens a WebSocket first. A fallback to HTTP would hide that the socket does not work. */
function* checkSocket({ name }: ToolPackage, { received }: MockSockets, requests: number): Generator<string> {
  if (name.startsWith('Codex') && received.length !== requests)
    yield `${received.length} of ${requests} requests came over the WebSocket`;
}

function describeRequest(conversation: Conversation | undefined): string {
  if (conversation === undefined) return 'No request offered tools.';
  const entries = conversation.entries.map((entry) => JSON.stringify(entry).slice(0, 300));
  return [`The last request offered ${conversation.tools.join(', ')}:`, ...entries].join('\n');
}
