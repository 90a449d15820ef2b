// The API between the web UI and its server, under /v1/page/. Amounts are in the unit's smallest denomination, such as
// micro-dollars. Times are in ISO 8601. Every GET accepts `namespace` and `timeZone`, and responds with an ETag. The
// IANA time zone determines when days begin and how times appear in messages.

import type { RememberScope } from '../approvals/approval.ts';
import type { CustomPart } from '../call/call.ts';
import { isCustomPart } from '../call/custom-parts.ts';
import type { Unit } from '../call/unit.ts';
import type { PeriodName } from '../common/calendar.ts';
import type { PlanRow } from '../subscriptions/plan-rows.ts';
import type { ActionRow, DecisionRow } from './action-api.ts';

/** The header that carries the token of `CodeReply`. */
export const PAGE_SESSION_HEADER = 'flyball-page-session';

/**
 * The response to `GET session`, which requires no sign-in. A signed-in user without any read permission gets 403 and
 * is signed out.
 */
export type SessionReply = {
  /** The signed-in user's name, or null. */
  readonly name: string | null;
  /** Whether the viewer may read. If false, every other route returns 401. */
  readonly mayRead: boolean;
  /**
   * The authentication that actions require.
   * - code: the header `flyball-code`, with the code printed in the terminal, or `PAGE_SESSION_HEADER`. `flyball page`
   *   accepts only the latter.
   * - sign-in: `POST session {token}`, with the token of a link (`#link=TOKEN`) or of the cluster. `DELETE session`
   *   signs out.
   * - none: no proof.
   * - never: the web UI is read-only.
   */
  readonly proof: 'code' | 'sign-in' | 'none' | 'never';
};

/** The body of every 4xx and 5xx response: the cause and the fix. 409 means that another user acted first. */
export type ProblemReply = {
  readonly status: number;
  readonly detail: string;
  /** With 401 from `flyball page`: the process whose confirmation code is needed. */
  readonly process?: string | undefined;
};

/** `POST code`: enters a confirmation code once for later actions. `process` is that of the `ProblemReply`. */
export type CodeRequest = { readonly code: string; readonly process?: string | undefined };

/** The response to `POST code`. The token is valid until the server ends. */
export type CodeReply = { readonly token: string };

/** `partly` means that some of the agent's calls are denied, while others pass. */
export type AgentState = 'running' | 'held' | 'partly' | 'denied' | 'asks' | 'stopped' | 'idle';

/** The usage of one limit for one key. */
export type LimitRow = {
  /** The id to pass to `POST extras`. */
  readonly id: string;
  readonly policy: string;
  readonly name: string;
  readonly key: Readonly<Record<string, string>>;
  /** The attributes by which the limit is keyed. `key` is empty while the limit is unused. */
  readonly per: readonly string[];
  /** The policy file, if another one has a limit with the same name. */
  readonly file?: string | undefined;
  /** If the key is that of a run, the run's agent. */
  readonly runOf?: string | undefined;
  readonly unit: Unit;
  /** For a rate, this is the empty part of its bucket, scaled to `quota`. */
  readonly used: number;
  /** What calls can still use now; below 0 is debt. */
  readonly left: number;
  /** The limit, including top-ups. */
  readonly quota: number;
  /** The period of a budget; null for a rate or a concurrency limit. */
  readonly period: PeriodName | null;
  readonly windowSeconds: number;
  readonly isShadow: boolean;
  /** Whether the limit denies the next call. A budget does so as soon as that call needs more than is left. */
  readonly isBlocking: boolean;
  /** For a blocking budget: the smallest top-up that lets the next call pass. Otherwise null. */
  readonly topUp: number | null;
  /**
   * When the budget is expected to run out. Null if it is already exhausted or blocking, is expected to last the
   * period, or has too little data.
   */
  readonly usedUpAt: string | null;
  /** Whether the viewer may add a top-up. */
  readonly mayAdd: boolean;
};

/** One rule about tool calls. `tools` and `when` are as written in the policy. */
export type ToolRuleRow = {
  readonly policy: string;
  readonly effect: 'deny' | 'allow-only' | 'ask';
  readonly tools: readonly string[];
  readonly when?: string | undefined;
  readonly isShadow: boolean;
};

/** Agents that are blocked by one cause. */
export type Blocked = {
  /**
   * The id to act on. Pass it to `POST answers/ID` if the state is `asks`, or to `DELETE stops/ID` if the state is
   * `stopped`.
   */
  readonly id: string;
  /** The first three blocked agents. */
  readonly agents: readonly { readonly name: string; readonly namespace: string }[];
  /** The number of blocked agents. It is 0 for a stop that currently matches no agent, or that targets only a tool. */
  readonly count: number;
  /** For a stop: a human-readable description of its target. */
  readonly target?: string;
  readonly state: 'asks' | 'denied' | 'partly' | 'stopped';
  readonly by:
    | null
    | { readonly person: string }
    | { readonly detector: string }
    | { readonly policy: string };
  readonly reason: string;
  readonly sentence: string;
  readonly limit: LimitRow | null;
  readonly since: string | null;
  readonly until: string | null;
  readonly answerBy: string | null;
  /** The amount that an approval adds, for all these agents together; null for a tool call. */
  readonly asks: { readonly unit: Unit; readonly amount: number } | null;
  /**
   * For a tool call awaiting approval: its arguments as `flyball approvals` prints them, or '' if it has none. They are
   * visible to anyone who may read the agent's namespace. Null for all other rows.
   */
  readonly toolArguments: string | null;
  /** For a tool call awaiting approval: how an approval can be remembered, and which later calls that allows. */
  readonly scopes?: readonly { readonly scope: RememberScope; readonly allows: string }[];
  /** Whether the viewer may decide the request, resume the agents or add a top-up. */
  readonly mayAct: boolean;
};

/**
 * The forecast month-to-date cost at the end of each remaining day, starting with today. Gives the 10th, 50th and 90th
 * percentiles, and ignores budgets.
 */
export type Forecast = {
  readonly low: readonly number[];
  readonly mid: readonly number[];
  readonly high: readonly number[];
};

/** A running `flyball run` or `serve`. `pageUrl` is the address of its own web UI, if it serves one. */
export type ProcessRow = {
  readonly name: string;
  readonly isResponding: boolean;
  readonly pageUrl?: string | undefined;
};

/** `GET overview`. */
export type Overview = {
  readonly at: string;
  /** Set if the web UI shows only saved usage. It explains the source of the data. */
  readonly savedNote?: string | undefined;
  /** With `savedNote`: a warning for each source that the figures leave out. */
  readonly gaps?: readonly string[] | undefined;
  /** With `savedNote`: the runs and services of this machine. */
  readonly processes?: readonly ProcessRow[] | undefined;
  readonly sidecars: { readonly connected: number; readonly silent: number };
  readonly may: { readonly answer: boolean; readonly stop: boolean };
  /** The namespaces that the viewer may see, at most 200. */
  readonly namespaces: readonly string[];
  /** The custom key parts used by the policies that the viewer can see. Rows can be grouped by them. */
  readonly customParts: readonly CustomPart[];
  /** Whether rows can be grouped by project. A control plane records none. */
  readonly hasProjects: boolean;
  /** The agents that are running or have made a call this month. `only` is set if there is exactly one. */
  readonly agents: {
    readonly count: number;
    readonly only: { readonly name: string; readonly namespace: string } | null;
  };
  /** Active limits that the viewer may see. */
  readonly limits: number;
  readonly headline: { readonly blocked: number; readonly asking: number };
  readonly month: {
    readonly from: string;
    readonly to: string;
    readonly spent: number;
    readonly budget: number | null;
    /** The spend per day so far, ending with today. */
    readonly days: readonly number[];
    readonly forecast: Forecast | null;
    /** The portion of `spent` that is a list-price equivalent. Absent if there is none. */
    readonly subscription?: number | undefined;
    /** The portion of each entry of `days` that is based on guessed prices. Absent if there is none. */
    readonly guessedDays?: readonly number[] | undefined;
  };
  /** The windows of subscription plans; absent if there are none. */
  readonly plans?: readonly PlanRow[];
  /** The spend per hour so far today. */
  readonly hours: readonly number[];
  /** The blocking causes. Approval requests come first, and the rest are sorted by end time, soonest first. */
  readonly blocked: readonly Blocked[];
  /** The number of stopped or denied agents that `blocked` excludes. */
  readonly blockedNotListed: number;
  /** The number of lines for open approval requests: in total, and in `blocked`. */
  readonly requests: { readonly open: number; readonly listed: number };
  readonly next: { readonly name: string; readonly limit: LimitRow; readonly at: string } | null;
};

export const GROUPINGS = ['namespace', 'agent', 'project', 'user', 'session', 'tool', 'model'] as const;
export type Grouping = (typeof GROUPINGS)[number] | CustomPart;

export function parseGrouping(text: string): Grouping | undefined {
  return isCustomPart(text) ? text : GROUPINGS.find((each) => each === text);
}

/** The fields that rows can be ordered by. With a leading `-`, the largest come first. */
export const ORDERS = ['name', 'state', 'today', 'week', 'month', 'calls', 'denied', 'limit'] as const;

/** What identifies a session to a person. `project` is '' and `started` is null if they were not recorded. */
export type SessionSummary = {
  readonly project: string;
  readonly agent: string;
  readonly started: string | null;
  readonly durationMs: number;
};

/**
 * One row of the spend table. `calls` and `denied` count today's calls. If the row is not an agent, `namespace` is ''
 * and `state` is null. It is also null for an agent that another process governs.
 */
export type SpendRow = {
  readonly name: string;
  readonly namespace: string;
  readonly state: AgentState | null;
  readonly today: number;
  readonly week: number;
  readonly month: number;
  /** The spend of the last 14 days, today last. */
  readonly days: readonly number[];
  readonly calls: number;
  readonly denied: number;
  /** Present if the row is one session. */
  readonly session?: SessionSummary | undefined;
  /** The portion of `month`, or of `week` if that is more, that is a list-price equivalent. Absent if there is none. */
  readonly subscription?: number | undefined;
  /** The limit that blocks the row, or else the most used of its own. */
  readonly limit: LimitRow | null;
  /** The portion of each amount that is based on guessed prices. Absent if there is none. */
  readonly guessed?: { readonly today: number; readonly week: number; readonly month: number } | undefined;
  /** The number of calls in each period whose cost is unknown, in whole or in part. Absent if there are none. */
  readonly unpriced?: SpendRow['guessed'];
};

/**
 * `GET rows?by=agent&order=-month&q=&after=&from=&to=`. `count` and `sum` cover all rows that match `q`. With `from` or
 * `to`, which are inclusive dates, that range counts as today and as the only day, so every amount covers it.
 */
export type RowsReply = {
  readonly count: number;
  readonly sum: SpendRow;
  readonly rows: readonly SpendRow[];
  readonly after: string | null;
};

/**
 * The response to `GET limits?after=`, most used first. `behind` counts the sidecars that are not at the active
 * revision.
 */
export type LimitsReply = {
  readonly revision: number;
  readonly sidecars: { readonly connected: number; readonly behind: number };
  readonly limits: readonly LimitRow[];
  /** The tool rules of the running processes. A control plane lists none. */
  readonly toolRules?: readonly ToolRuleRow[] | undefined;
  readonly after: string | null;
};

/** An agent's usage today for one model, tool or session. */
export type PartRow = {
  readonly name: string;
  readonly today: number;
  readonly calls: number;
  readonly denied: number;
  /** Present if the row is one session. */
  readonly session?: SessionSummary | undefined;
  /** The portion of `today` that is based on guessed prices. Absent if there is none. */
  readonly guessed?: number | undefined;
  /** The number of calls whose cost is unknown, in whole or in part. Absent if there are none. */
  readonly unpriced?: number | undefined;
  /** The proportion of input that was cached, formatted by `toCachedShare`. */
  readonly cached: string;
};

/** `GET agents/NAME?namespace=`. */
export type AgentReply = SpendRow & {
  readonly sentence: string;
  /** The cause that decides the agent's state, and the others that deny its calls. */
  readonly blocked: Blocked | null;
  readonly alsoBlocked: readonly Blocked[];
  readonly mayStop: boolean;
  /** The limits that count its calls: those that block it, its own, and those that it shares. */
  readonly limits: readonly LimitRow[];
  /**
   * `share` is the proportion of today's input that was cached. `lost` is how much of today's spend was caused by
   * repeated cache misses.
   */
  readonly cache: { readonly share: string; readonly lost: number };
  readonly models: readonly PartRow[];
  readonly tools: readonly PartRow[];
  readonly sessions: readonly PartRow[];
  /** The last 50 denied or held calls. */
  readonly decisions: readonly DecisionRow[];
  readonly acts: readonly ActionRow[];
};
