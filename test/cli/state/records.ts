// Every kind of record in a state folder: how to create one, and how to tell from a call whether it is still there.

import { expect } from 'vitest';
import { parseApprovals } from '../../../core/approvals/parse-approval.ts';
import { until } from '../../sidecar/until.ts';
import { CHAT } from '../gateway/gateway.ts';
import type { Mode, Policies, Result, Session } from './installation.ts';

/**
 * - kept: the record has decided the call.
 * - denied: the call was denied because state is lost, and the response names the command that accepts that.
 * - asked: the call needs a person's approval again.
 * - forgotten: the call went as if there had been no record. The text is its response.
 */
export type Outcome = 'kept' | 'denied' | 'asked' | `forgotten: ${string}`;

/** Makes calls that depend on one record. It may be repeated. */
export type Probe = (session: Session) => Promise<Outcome>;

export type Kind = {
  /** Defaults to all modes. */
  readonly modes?: readonly Mode[];
  /** The files without which the probe may be denied, besides those on which every call depends. */
  readonly files: readonly string[];
  /**
   * Two processes prepare a folder, one after the other. By default both create a record, so that a database has older
   * records in its main file and newer ones in its log. The last record is probed.
   */
  readonly only?: 'first' | 'last';
  readonly policy?: Partial<Policies>;
  /** A limit that is added to the policy after the folder was prepared. */
  readonly laterLimit?: string;
  create(session: Session, round: string): Promise<Probe>;
};

const HTTP: readonly Mode[] = ['run', 'serve', 'gateway'];
const GATEWAY: readonly Mode[] = ['gateway'];

const toolLimit = (tool: string, amount: string): string =>
  `{name: ${tool}, match: {tools: [${tool}]}, unit: ToolCalls, ${amount}, onLimit: {action: Deny}}`;
const total = (limit: number): string => `budget: {limit: ${limit}, period: Total}`;

const isOk = (result: Result): boolean => result.isOk;
const isExhausted = ({ reason }: Result): boolean => reason === 'BUDGET_EXHAUSTED';
const isLoss = ({ text }: Result): boolean => text.includes('flyball accept-loss');

function judge(result: Result, isKept: (result: Result) => boolean): Outcome {
  if (isLoss(result)) return 'denied';
  return isKept(result) ? 'kept' : `forgotten: ${result.text}`;
}

/** Resolves to the JSON body of a call that must succeed. */
async function succeed(pending: Promise<Result>): Promise<{ readonly id: string }> {
  const result = await pending;
  expect(result.isOk, result.text).toBe(true);
  return JSON.parse(result.text);
}

/** Each process calls the tool once. The probe is one more call. */
function usageOf(tool: string, isKept = isExhausted): Kind['create'] {
  return async (session) => {
    await succeed(session.callTool(tool));
    return async (later) => judge(await later.callTool(tool), isKept);
  };
}

async function issue(session: Session, ...words: string[]): Promise<Record<string, string>> {
  const token = await session.command('token', ...words, '--key', session.signingKey);
  return { authorization: `Bearer ${token.trim()}` };
}

/** Resolves to the probe once the gateway has read the record that a command wrote. */
async function whenKept(session: Session, probe: Probe): Promise<Probe> {
  await until(
    // A revocation aborts the caller's open calls.
    () => probe(session).catch(String),
    (outcome) => outcome === 'kept',
  );
  return probe;
}

const respond = (session: Session, model: string, tokens: number, background = false): Promise<Result> =>
  session.send('/openai/v1/responses', {
    body: { model, input: 'hello', max_output_tokens: tokens, background },
  });

const startTask = (session: Session, key: string): Promise<Result> =>
  session.callTool('report', { headers: { prefer: 'respond-async, wait=0', 'idempotency-key': key } });

/** Writes to an address, and gives this verdict if that needs an approval. Resolves to undefined in that case. */
async function writeTo(session: Session, to: string, ...verdict: string[]): Promise<Result | undefined> {
  let result: Result | undefined;
  const call = session.callTool('send_message', { body: { to } }).then((ended) => {
    result = ended;
  });
  const findRequest = async (): Promise<string | undefined> => {
    const requests = parseApprovals(await (await fetch(`${session.url}/v1/approvals`)).json());
    return requests.find(({ state }) => state === 'open')?.id;
  };
  const id = await until(findRequest, (found) => (found ?? result) !== undefined);
  if (id !== undefined) await session.command(...verdict, id);
  await call;
  return id === undefined ? result : undefined;
}

export const KINDS: Readonly<Record<string, Kind>> = {
  'no record': {
    files: [],
    create: usageOf('unlimited', isOk),
  },
  'budget with room': {
    files: ['use.db'],
    policy: { limits: [toolLimit('ample', total(100_000))] },
    create: usageOf('ample', isOk),
  },
  'spent budget': {
    files: ['use.db'],
    policy: { limits: [toolLimit('spent', total(2))] },
    create: usageOf('spent'),
  },
  'slow rate': {
    files: ['use.db'],
    policy: { limits: [toolLimit('slow', 'rates: [{limit: 2, window: 24h}]')] },
    create: usageOf('slow', ({ reason }) => reason === 'TOOL_RATE_EXCEEDED'),
  },
  'always-on limit': {
    modes: ['run'],
    files: ['use.db'],
    policy: { alwaysOnLimits: [toolLimit('everywhere', total(2))] },
    create: usageOf('everywhere'),
  },
  'top-up': {
    files: ['use.db'],
    only: 'last',
    policy: { limits: [toolLimit('extended', total(1))] },
    create: async (session) => {
      await succeed(session.callTool('extended'));
      await session.command('budget', 'add', 'extended', '100000');
      return async (later) => {
        await later.callTool('extended');
        return judge(await later.callTool('extended'), isOk);
      };
    },
  },
  // The history is written periodically, so a SIGKILL may lose its last seconds.
  history: {
    files: ['usage.db', 'use.db'],
    only: 'first',
    laterLimit: `{name: later, match: {tools: [recorded]}, unit: Requests, ${total(1)}}`,
    create: usageOf('recorded'),
  },
  // A process with --state copies a stop periodically, and when it starts or ends.
  stop: {
    files: ['stops.jsonl'],
    only: 'first',
    create: async (session) => {
      await session.command('stop', '--tool', 'halted');
      return async (later) => judge(await later.callTool('halted'), ({ reason }) => reason === 'STOPPED');
    },
  },
  // Each job reserves 40 % of the budget. Another 50 % fit only once the last job is settled.
  'open job': {
    modes: HTTP,
    files: ['late.db', 'use.db', 'object-owners.db'],
    policy: {
      limits: [
        `{name: jobs, match: {models: [gpt-5]}, unit: OutputTokens, reserve: Strict, ${total(100_000)}}`,
      ],
    },
    create: async (session) => {
      const { id } = await succeed(respond(session, 'gpt-5', 40_000, true));
      return async (later) => {
        const another = await respond(later, 'gpt-5', 16, true);
        if (!another.isOk) return judge(another, isOk);
        await later.send(`/openai/v1/responses/${id}`);
        return judge(await respond(later, 'gpt-5', 50_000), isOk);
      };
    },
  },
  task: {
    modes: HTTP,
    files: ['tasks.db'],
    policy: { fields: ['longRunning: [{tools: [report], after: 30s, resultTTL: 1h}]'] },
    create: async (session, round) => {
      await succeed(startTask(session, round));
      const [, id] = /"taskId":"(.+?)"/.exec((await session.send('/v1/tasks')).text) ?? [];
      await succeed(session.send(`/v1/tasks/${id}`, { headers: { prefer: 'wait=50' } }));
      return async (later) => {
        const repeated = await startTask(later, round);
        if (!repeated.isOk) return judge(repeated, isOk);
        return judge(await later.send(`/v1/tasks/${id}`), ({ text }) => text.includes('"succeeded"'));
      };
    },
  },
  'trusted address': {
    modes: HTTP,
    files: ['trusted-addresses/'],
    policy: { fields: ['requireApproval: [{tools: [send_message], when: call.hasUnknownAddress}]'] },
    create: async (session, round) => {
      const to = `${round}@example.org`;
      expect(await writeTo(session, to, 'approve', '--remember', 'always')).toBeUndefined();
      return async (later) => {
        const result = await writeTo(later, to, 'deny');
        return result === undefined ? 'asked' : judge(result, isOk);
      };
    },
  },
  // A later token sets the cap, so that the caller's token does not carry it.
  'cap and its spending': {
    modes: GATEWAY,
    files: ['gateway-keys.db', 'use.db'],
    only: 'last',
    create: async (session) => {
      const headers = await issue(session, 'bob');
      await issue(session, 'bob', '--budget', '0.01');
      const body = { ...CHAT, model: 'gpt-5-pro', max_completion_tokens: 24 };
      return whenKept(session, async (later) =>
        judge(await later.send('/openai/v1/chat/completions', { body, headers }), isExhausted),
      );
    },
  },
  revocation: {
    modes: GATEWAY,
    files: ['gateway-keys.db'],
    only: 'last',
    create: async (session) => {
      const headers = await issue(session, 'carl');
      await session.command('revoke', '--user', 'carl');
      return whenKept(session, async (later) =>
        judge(await later.callTool('unlimited', { headers }), ({ text }) => text.includes('revoked')),
      );
    },
  },
  'reserved agent name': {
    modes: GATEWAY,
    files: ['gateway-keys.db'],
    only: 'last',
    create: async (session) => {
      await issue(session, 'dora', '--agent', 'invoices');
      return whenKept(session, async (later) =>
        judge(await later.send('/@invoices/upstream/tools/unlimited', { body: {} }), ({ text }) =>
          text.includes('is reserved'),
        ),
      );
    },
  },
  'object owner': {
    modes: GATEWAY,
    files: ['object-owners.db'],
    create: async (session) => {
      const { id } = await succeed(session.send('/anthropic/v1/files', { body: {} }));
      const headers = await session.headersOf('ben');
      return async (later) => {
        const ofOther = await later.send(`/anthropic/v1/files/${id}`, { headers });
        if (ofOther.isOk) return `forgotten: another user has read ${id}`;
        return judge(await later.send(`/anthropic/v1/files/${id}`), isOk);
      };
    },
  },
  'sealed id': {
    modes: GATEWAY,
    files: ['object-owners.db'],
    create: async (session) => {
      const { id } = await succeed(respond(session, 'gpt-5-mini', 16));
      return async (later) => judge(await later.send(`/openai/v1/responses/${id}`), isOk);
    },
  },
};

/** The files on which every call of a mode depends. */
export const filesOfAllCalls = (mode: Mode): string[] => [
  'stops.jsonl',
  ...(mode === 'gateway' ? ['gateway-keys.db'] : []),
];

const CONTROL_CACHE = 'a cache of the control plane, which has its own test';

/** Every other name in a state folder, with the reason why it needs no probe here. */
export const WITHOUT_PROBE: Readonly<Record<string, string>> = {
  'manifest/': 'it only reveals the loss of other files, and is rebuilt from them',
  'learned.json': 'it only improves estimates, which the real usage replaces',
  'budgets.jsonl': 'a log: the top-ups themselves are in use.db',
  'approvals.jsonl': 'a log: the trusted addresses have their own files',
  'decisions.jsonl': 'a log for flyball explain',
  'decisions.1.jsonl': 'the previous part of that log',
  'withheld/': 'it only restores tool calls in a conversation, which were denied already',
  'notes/': "it only repeats earlier notes in a conversation, for the provider's cache",
  'notices/': 'it only prevents a notice from being sent twice',
  'plans/': "a cache of the provider's readings, which each response replaces",
  'price-list.txt': 'a cache of published prices, without which the built-in ones apply',
  'tool-coverage.json': 'a report for flyball doctor',
  'agent-names/': 'it only records which renames have been done',
  'running/': 'it lists running processes, so nothing in it outlasts them',
  'folders/': 'it lets commands find named folders, and each start adds its folder again',
  'joined/': 'only a run with --join has it, and the server keeps its limits',
  'pod-traffic.json': 'only a pod has it',
  'capture-certificates.json': 'only a pod has it',
  'control-policies.jsonl': CONTROL_CACHE,
  'control-keys.json': CONTROL_CACHE,
  'control-labels.json': CONTROL_CACHE,
  'control-parts.json': CONTROL_CACHE,
  'control-prices.txt': CONTROL_CACHE,
  'control-secret': CONTROL_CACHE,
  'control-settings.json': CONTROL_CACHE,
  'control-stops.json': CONTROL_CACHE,
  'control-place': CONTROL_CACHE,
  'control-holder': CONTROL_CACHE,
  'control.lock': CONTROL_CACHE,
};
