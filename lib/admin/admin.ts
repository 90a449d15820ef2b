// The admin interface of a running Flyball, and the HTTP route of each action.
//
// A sidecar and a replica each implement `Admin` over their own stores, and serve it with `adminRoutes`. Commands call
// it through `adminClient`. A row of `ROUTES` defines both the client and server side of a route, so that they cannot
// drift apart.

import { type Approval, type ApproverVerdict, REMEMBER_SCOPES } from '../../core/approvals/approval.ts';
import type { VerdictOutcome } from '../../core/approvals/approval-list.ts';
import { parseApprovals } from '../../core/approvals/parse-approval.ts';
import { toVisible } from '../../core/approvals/shown-call.ts';
import {
  type BudgetAction,
  type BudgetResult,
  parseBudgetAction,
  parseBudgetRecord,
  parseBudgetResult,
} from '../../core/budgets/budget-action.ts';
import { parseBucketName } from '../../core/budgets/budget-name.ts';
import { type BudgetSearch, type FoundBudgets, toSearch } from '../../core/budgets/budget-search.ts';
import type { HistoryPage } from '../../core/budgets/history-page.ts';
import {
  parseRefundRequest,
  parseRefundTotals,
  type RefundRequest,
  type RefundTotal,
} from '../../core/budgets/refund.ts';
import { type HistoryRecord, parseWriteOff } from '../../core/budgets/write-off.ts';
import { parseJsonText } from '../../core/common/json-text.ts';
import { isMap, listOf, mapOf } from '../../core/common/plain-value.ts';
import { type KeyRecord, parseKeyRecords } from '../../core/gateway/key-record.ts';
import { MEASURES, NO_AMOUNTS } from '../../core/history/hour-sum.ts';
import { parseHistoryQuery } from '../../core/history/parse-query.ts';
import type { HistoryQuery, HistoryRow } from '../../core/history/usage-history.ts';
import { type OpenJob, parseOpenJobs } from '../../core/jobs/open-job.ts';
import type { NamespaceScope, ViewerContext } from '../../core/page/viewer-context.ts';
import {
  parseReach,
  parseStopReaches,
  type Reach,
  type StopReach,
  toStopReachData,
} from '../../core/stops/reach.ts';
import {
  parseAction,
  parseActions,
  parseHistory,
  type StopAction,
  toActionData,
} from '../../core/stops/stop-action.ts';
import type { PrivateRoutes } from '../runtime/health-server.ts';
import { toPrintable } from '../runtime/printable.ts';
import { Problem } from '../runtime/problem.ts';
import { type AgentRecord, parseAgentRecords } from './agent-record.ts';
import { UPGRADE_FIRST } from './join-protocol.ts';
import {
  type KeyChange,
  type KeyQuery,
  type KeyResult,
  parseKeyChange,
  parseKeyQuery,
  parseKeyResult,
} from './key-requests.ts';

/**
 * Admin operations. Authorization is the responsibility of the server that exposes them. Lists are ordered oldest
 * first.
 *
 * @throws From any method, if its store is unavailable.
 * @example
 * const admin = adminClient(new URL('http://127.0.0.1:15592'));
 * for (const stop of await admin.stops()) console.log(stop.target);
 */
export interface Admin {
  /**
   * Lists the stops that have not been lifted, including any that have expired. A sidecar lists a stop only if it must
   * be lifted by calling the sidecar's `resume`.
   */
  stops(): Promise<readonly StopAction[]>;
  /** Lists every stop and resume. */
  stopHistory(): Promise<readonly StopAction[]>;
  /**
   * Lists the active stops with their reach in one or all namespaces. `reads` (not available over HTTP) restricts the
   * reach to a user's namespaces. Only replicas implement this.
   */
  stopReach(namespace: string | undefined, reads?: NamespaceScope): Promise<readonly StopReach[]>;
  /** Applies and stores a stop or a resume. A replica waits a few seconds for sidecars to acknowledge a stop. */
  stop(action: StopAction): Promise<StopResult>;
  /**
   * Lifts a stop in a running sidecar, without storing the resume. Needed when the sidecar does not trust a resume that
   * appears only in the stop file.
   */
  resume(action: StopAction): Promise<StopResult>;
  /** The approval requests that can still be approved or denied. */
  approvals(): Promise<readonly Approval[]>;
  /**
   * The tool call of an open request, in the format of `Approval.shown` but up to MAX_WHOLE_CALL characters long. Undefined
   * if no open request has this id. Never log it.
   */
  approvalCall(id: string): Promise<string | undefined>;
  /** All requests that have a verdict. */
  approvalHistory(): Promise<readonly Approval[]>;
  /**
   * Records a verdict. With `isOnlyFirst` (not available over HTTP), an existing verdict is kept and the outcome is
   * `unchanged`.
   */
  answer(answer: ApproverVerdict, isOnlyFirst?: boolean): Promise<VerdictOutcome>;
  /**
   * Searches for budgets. A sidecar also returns the `folder` in which it saves its budgets, or '' if it does not save
   * them.
   */
  findBudgets(search: BudgetSearch): Promise<FoundBudgets & { readonly folder?: string }>;
  /** Lists every applied budget change and every write-off. With `page`, it may list only that page. */
  budgetHistory(page?: HistoryPage): Promise<readonly HistoryRecord[]>;
  changeBudget(action: BudgetAction): Promise<BudgetResult>;
  /**
   * Refunds each write-off of an incident, at most once. The result is empty if the incident is not found. `rights`
   * (not available over HTTP) restricts it to a user's namespaces. Only replicas implement this.
   */
  refund(
    request: RefundRequest,
    rights?: Pick<ViewerContext, 'reads' | 'acts'>,
  ): Promise<readonly RefundTotal[]>;
  /** Unordered rows of the usage history. */
  usage(query: HistoryQuery): Promise<readonly HistoryRow[]>;
  /**
   * Lists the background responses and batches for which no process has seen usage yet. `usage` does not include them.
   */
  openJobs(): Promise<readonly OpenJob[]>;
  /** Lists the agents in one or all namespaces. Only replicas implement this, and only an operator includes pods. */
  agents(namespace: string | undefined): Promise<readonly AgentRecord[]>;
  /** Lists the records of a gateway's keys, in no particular order. Only replicas implement this. */
  keyRecords(query: KeyQuery): Promise<readonly KeyRecord[]>;
  /** Records tokens, caps or revocations, and sends them to the namespace's gateways. Only replicas implement this. */
  recordKeys(change: KeyChange): Promise<KeyResult>;
}

/**
 * The result of a stop or resume. `unchanged` means that no stop matched the target of the resume. `full` means that
 * there are too many other stops. `unsaved` means that etcd was full, so only one replica has the stop.
 * `unmatched` means that the stop applies to no agent that is running now.
 */
export type StopResult = {
  readonly outcome: 'done' | 'unchanged' | 'full';
  readonly unsaved?: true;
  readonly unmatched?: true;
  /** The clusters that have not confirmed the action yet, or whose pods have not confirmed a stop. Only a hub sets it. */
  readonly unconfirmed?: readonly string[];
  /** Where a stop is confirmed. A hub never sets it, and a single machine only if a process has not confirmed. */
  readonly reach?: Reach;
};

/** The admin interface of a replica. Its `stop` method also lifts stops. */
export type ReplicaAdmin = Omit<Admin, 'resume'>;

/** The admin interface of `flyball run` and `flyball serve`. */
export type SidecarAdmin = Omit<
  Admin,
  'stop' | 'agents' | 'refund' | 'keyRecords' | 'recordKeys' | 'stopReach'
>;

export type AdminAction = keyof Admin;
export type InputOf<Action extends AdminAction> = Parameters<Admin[Action]>[0];
export type OutputOf<Action extends AdminAction> = Awaited<ReturnType<Admin[Action]>>;

/**
 * The HTTP encoding of an action. Input goes in the query string, since these ports accept no request body, and output
 * is JSON.
 */
type Route<Input, Output> = {
  readonly method: 'GET' | 'POST';
  readonly paths: readonly string[];
  /** The subject used in error messages, such as `stops`. */
  readonly topic: string;
  /**
   * If true, the client does not sanitize the strings in the response, because it must later send them back unchanged.
   */
  readonly isRaw?: true;
  /** The path with its query. */
  toPath(input: Input): string;
  /** Parses the input from a request. If parsing fails, the response has the outcome `invalid`. */
  parseRequest(query: URLSearchParams, path: string): { readonly input: Input } | undefined;
  /** Converts the output to the response body. By default the output is sent unchanged. */
  toBody?(output: Output): unknown;
  /**
   * Parses a response, skipping invalid list entries. Throws a Problem, which may mention `from`, if the body itself is
   * invalid.
   */
  parseBody(body: unknown, input: Input, from?: URL): Output;
};

const NOT_RECOGNIZED =
  'the server did not recognize the request: use the same version of flyball on both sides';

export const ROUTES: { readonly [Action in AdminAction]: Route<InputOf<Action>, OutputOf<Action>> } = {
  stops: {
    ...getWithoutInput('/v1/stops', 'stops'),
    toBody: (actions) => actions.map(toActionData),
    parseBody: parseActions,
  },
  stopHistory: {
    ...getWithoutInput('/v1/stops/history', 'stops'),
    toBody: (actions) => actions.map(toActionData),
    parseBody: parseHistory,
  },
  stopReach: {
    ...getInNamespace('/v1/stops/reach', 'reach of stops'),
    toBody: (stops) => stops.map(toStopReachData),
    parseBody: parseStopReaches,
  },
  stop: postStop('/v1/stop'),
  resume: postStop('/v1/resume'),
  approvals: { ...getWithoutInput('/v1/approvals', 'approvals'), parseBody: parseApprovals },
  approvalCall: {
    method: 'GET',
    paths: ['/v1/approvals/call'],
    topic: 'calls of approval requests',
    isRaw: true,
    toPath: (id) => `/v1/approvals/call?${new URLSearchParams({ id })}`,
    parseRequest: (query) => ({ input: query.get('id') ?? '' }),
    toBody: (call) => ({ call }),
    parseBody: (body) => {
      const { call } = mapOf(body);
      return typeof call === 'string' ? toVisible(call) : undefined;
    },
  },
  approvalHistory: { ...getWithoutInput('/v1/approvals/history', 'approvals'), parseBody: parseApprovals },
  answer: {
    method: 'POST',
    paths: ['/v1/approvals/approve', '/v1/approvals/deny'],
    topic: 'approvals',
    toPath: ({ id, isYes, by, amount, remember }) => {
      const query = new URLSearchParams({
        id,
        by,
        ...(amount !== undefined && { amount }),
        ...(remember && { remember }),
      });
      return `/v1/approvals/${isYes ? 'approve' : 'deny'}?${query}`;
    },
    parseRequest: (query, path) => {
      const remember = REMEMBER_SCOPES.find((scope) => scope === query.get('remember'));
      if (remember === undefined && query.has('remember')) return undefined;
      const input = {
        isYes: path.endsWith('/approve'),
        id: query.get('id') ?? '',
        by: toApproverName(query.get('by')),
        amount: query.get('amount') ?? undefined,
        remember,
      };
      return { input };
    },
    parseBody: parseVerdictOutcome,
  },
  findBudgets: {
    method: 'GET',
    paths: ['/v1/budgets'],
    topic: 'budgets',
    isRaw: true,
    toPath: ({ limit, key }) => `/v1/budgets?${new URLSearchParams({ limit, ...key })}`,
    parseRequest: (query) => ({ input: toSearch(query) }),
    parseBody: (body) => {
      const { rules, buckets, folder } = mapOf(body);
      return {
        rules: listOf(rules).filter((id) => typeof id === 'string'),
        buckets: listOf(buckets).flatMap((data) => parseBucketName(data) ?? []),
        ...(typeof folder === 'string' && { folder }),
      };
    },
  },
  budgetHistory: {
    ...getWithoutInput('/v1/budgets/history', 'budgets'),
    toPath: (page) => `/v1/budgets/history${page === undefined ? '' : `?${new URLSearchParams(page)}`}`,
    parseRequest: (query) => ({
      input: query.has('after') ? { after: query.get('after') ?? '' } : undefined,
    }),
    isRaw: true,
    parseBody: (body) =>
      listOf(body).flatMap<HistoryRecord>((data) => parseBudgetRecord(data) ?? parseWriteOff(data) ?? []),
  },
  changeBudget: {
    ...jsonInQuery('/v1/budget', 'act', parseBudgetAction),
    method: 'POST',
    topic: 'budgets',
    parseBody: (body) => parseBudgetResult(body) ?? fail(NOT_RECOGNIZED),
  },
  refund: {
    ...jsonInQuery('/v1/budgets/refund', 'request', parseRefundRequest),
    method: 'POST',
    topic: 'refunds',
    isRaw: true,
    parseBody: (body) => parseRefundTotals(body) ?? fail(NOT_RECOGNIZED),
  },
  usage: {
    ...jsonInQuery('/v1/history', 'query', parseHistoryQuery),
    method: 'GET',
    topic: 'usage history',
    parseBody: parseUsageRows,
  },
  openJobs: { ...getWithoutInput('/v1/open-jobs', 'open jobs'), parseBody: parseOpenJobs },
  agents: { ...getInNamespace('/v1/agents', 'agents'), parseBody: parseAgentRecords },
  keyRecords: {
    ...jsonInQuery('/v1/keys', 'query', parseKeyQuery),
    method: 'GET',
    topic: 'key records',
    isRaw: true,
    parseBody: (body) => (Array.isArray(body) ? parseKeyRecords(body) : fail(NOT_RECOGNIZED)),
  },
  recordKeys: {
    ...jsonInQuery('/v1/keys/record', 'change', parseKeyChange),
    method: 'POST',
    topic: 'key records',
    parseBody: (body) => parseKeyResult(body) ?? fail(NOT_RECOGNIZED),
  },
};

/** The names of all actions. The cast is safe because the type of `ROUTES` allows no other key. */
export const ACTIONS = Object.keys(ROUTES) as readonly AdminAction[];

type Handlers = { readonly [Action in AdminAction]?: (input: InputOf<Action>) => Promise<OutputOf<Action>> };

/**
 * Returns a route for each action that `admin` implements, except those in `omitted`. The methods of `admin` are called
 * without `this`.
 */
export function adminRoutes(admin: Handlers, omitted: readonly AdminAction[] = []): PrivateRoutes {
  const served = (method: 'GET' | 'POST') =>
    ACTIONS.filter((action) => ROUTES[action].method === method && !omitted.includes(action)).flatMap(
      (action) => toHandlers(admin, action),
    );
  return { views: Object.fromEntries(served('GET')), actions: Object.fromEntries(served('POST')) };
}

function toHandlers<Action extends AdminAction>(admin: Handlers, action: Action) {
  const { paths, parseRequest, toBody } = ROUTES[action];
  const call = admin[action];
  if (call === undefined) return [];
  return paths.map((path) => {
    const handle = async (query: URLSearchParams): Promise<unknown> => {
      const request = parseRequest(query, path);
      if (request === undefined) return { outcome: 'invalid' };
      const output = await call(request.input);
      return toBody === undefined ? output : toBody(output);
    };
    return [path, handle] as const;
  });
}

const MAX_NAME = 128;

/** Sanitizes the approver's name for the audit record. */
export function toApproverName(name: unknown): string {
  return (typeof name === 'string' && toPrintable(name, MAX_NAME)) || 'unknown';
}

/** Defines the request for a route without input. */
function getWithoutInput(
  path: string,
  topic: string,
): Omit<Route<undefined, unknown>, 'toBody' | 'parseBody'> {
  return {
    method: 'GET',
    paths: [path],
    topic,
    toPath: () => path,
    parseRequest: () => ({ input: undefined }),
  };
}

/** Defines the request for a route whose only input is an optional namespace. */
function getInNamespace(
  path: string,
  topic: string,
): Omit<Route<string | undefined, unknown>, 'toBody' | 'parseBody'> {
  return {
    ...getWithoutInput(path, topic),
    toPath: (namespace) => `${path}?${new URLSearchParams(namespace === undefined ? {} : { namespace })}`,
    parseRequest: (query) => ({ input: query.get('namespace') ?? undefined }),
  };
}

/** Defines the request for a route that passes its input as JSON in one query parameter: `PATH?NAME=JSON`. */
function jsonInQuery<Input>(
  path: string,
  name: string,
  parse: (data: unknown) => Input | undefined,
  toData = (input: Input): unknown => input,
): Pick<Route<Input, unknown>, 'paths' | 'toPath' | 'parseRequest'> {
  return {
    paths: [path],
    toPath: (input) => `${path}?${new URLSearchParams({ [name]: JSON.stringify(toData(input)) })}`,
    parseRequest: (query) => {
      const input = parse(parseJsonText(query.get(name) ?? ''));
      return input === undefined ? undefined : { input };
    },
  };
}

function postStop(path: string): Route<StopAction, StopResult> {
  return {
    ...jsonInQuery(path, 'act', parseAction, toActionData),
    method: 'POST',
    topic: 'stops',
    parseBody: (body) => {
      const { outcome, unsaved, unmatched, unconfirmed } = mapOf(body);
      const reach = parseReach(mapOf(body).reach);
      return outcome === 'done' || outcome === 'unchanged' || outcome === 'full'
        ? {
            outcome,
            ...(unsaved === true && { unsaved }),
            ...(unmatched === true && { unmatched }),
            ...(Array.isArray(unconfirmed) && { unconfirmed: unconfirmed.map(String) }),
            ...(reach !== undefined && { reach }),
          }
        : fail('the replica did not recognize the request: use the same version of flyball as the replica');
    },
  };
}

function parseVerdictOutcome(body: unknown): VerdictOutcome {
  const { outcome, problem, approval: data } = mapOf(body);
  if (outcome === 'invalid' || outcome === 'failed') return { outcome, problem: String(problem) };
  const [approval] = parseApprovals([data]);
  if (approval === undefined) return { outcome: 'unknown' };
  return { outcome: outcome === 'used' || outcome === 'unchanged' ? outcome : 'done', approval };
}

function parseUsageRows(body: unknown, { by, fromMs, toMs }: HistoryQuery, from?: URL): HistoryRow[] {
  const isTime = (ms: unknown): boolean => Number.isInteger(ms) && Number(ms) >= fromMs && Number(ms) < toMs;
  const isRow = (row: unknown): row is HistoryRow =>
    isMap(row) &&
    MEASURES.every((name) => typeof row[name] === 'number') &&
    by.every((name) => (name === 'hourMs' ? isTime(row[name]) : typeof row[name] === 'string'));
  // A replica of version 0.7 omits the amounts that were added later.
  const complete = (row: unknown) => (isMap(row) && 'lastMs' in row ? { ...NO_AMOUNTS, ...row } : row);
  const rows = Array.isArray(body) ? body.map(complete) : undefined;
  if (rows?.every(isRow)) return rows;
  const fix = `check that it is a Flyball address; if it is older than 0.7, ${UPGRADE_FIRST}`;
  return fail(`${from?.origin ?? 'the server'} did not return usage data: ${fix}`);
}

function fail(message: string): never {
  throw new Problem('UNAVAILABLE', message);
}
