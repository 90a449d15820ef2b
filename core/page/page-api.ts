// What the page and its server send each other under /v1/page/. Amounts are in the smallest step of their unit (dollars: millionths),
// times in ISO 8601. Every GET takes `namespace` and `timeZone` (IANA: where days begin, and the clock of sentences), and answers with an ETag.

import type { Unit } from '../call/unit.ts';
import type { PeriodName } from '../common/calendar.ts';

/** `GET session`. It is answered without a sign-in too. Who is known and may read nothing gets 403, and is signed out. */
export type SessionReply = {
  /** Null: nobody is signed in. */
  readonly name: string | null;
  /** False: every other route answers 401. */
  readonly mayRead: boolean;
  /**
   * What acts need. code: the header `flyball-code`, with the code of the terminal. sign-in: `POST session {token}`, with the token of
   * a link (`#link=TOKEN`) or of the cluster; `DELETE session` signs out. none: nothing. never: nobody can act here.
   */
  readonly proof: 'code' | 'sign-in' | 'none' | 'never';
};

/** The body of every status from 400 on: what happened, and what to do. 409: somebody else was first. */
export type ProblemReply = { readonly status: number; readonly detail: string };

export type AgentState = 'running' | 'held' | 'denied' | 'asks' | 'stopped' | 'idle';

/** How one limit stands for one key. */
export type LimitRow = {
  /** For `POST extras`. */
  readonly id: string;
  readonly policy: string;
  readonly name: string;
  readonly key: Readonly<Record<string, string>>;
  readonly unit: Unit;
  readonly used: number;
  /** With what people have added. */
  readonly quota: number;
  /** Of a budget; null for a rate, and for what counts at once. */
  readonly period: PeriodName | null;
  readonly windowSeconds: number;
  readonly isShadow: boolean;
  /** When it is expected to be used up; null where it is, lasts, or too little is known. */
  readonly usedUpAt: string | null;
  /** The viewer can allow more of it. */
  readonly mayAdd: boolean;
};

/** Agents that are blocked by one cause. */
export type Blocked = {
  /** For `POST answers/ID` where it asks, for `DELETE stops/ID` where it is stopped. */
  readonly id: string;
  /** The first three. */
  readonly agents: readonly { readonly name: string; readonly namespace: string }[];
  /** 0 for a stop that meets no agent at the moment, or only a tool. */
  readonly count: number;
  /** Of a stop: what it names, in words. */
  readonly target?: string;
  readonly state: 'asks' | 'denied' | 'stopped';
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
  /** What a yes gives, to all of them together; null for a tool call. */
  readonly asks: { readonly unit: Unit; readonly amount: number } | null;
  /** The viewer can answer, resume, or allow more. */
  readonly mayAct: boolean;
};

/** What the month has cost by the end of each day from today to its last: 10th, 50th and 90th percentile, as if it had no budget. */
export type Forecast = {
  readonly low: readonly number[];
  readonly mid: readonly number[];
  readonly high: readonly number[];
};

/** `GET overview`. */
export type Overview = {
  readonly at: string;
  readonly sidecars: { readonly connected: number; readonly silent: number };
  readonly may: { readonly answer: boolean; readonly stop: boolean };
  /** Those that the viewer may see, 200 at most. */
  readonly namespaces: readonly string[];
  /** That have called this month or run now. `only`: the one, where there is one. */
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
    /** Spent on each day so far, today last. */
    readonly days: readonly number[];
    readonly forecast: Forecast | null;
  };
  /** Spent in each hour of today so far. */
  readonly hours: readonly number[];
  /** Questions first, then the soonest end. */
  readonly blocked: readonly Blocked[];
  /** Agents. */
  readonly blockedNotListed: number;
  readonly next: { readonly name: string; readonly limit: LimitRow; readonly at: string } | null;
};

export const GROUPINGS = ['namespace', 'agent', 'user', 'session', 'tool', 'model'] as const;
export type Grouping = (typeof GROUPINGS)[number];

/** What rows are ordered by; with `-` before it, the largest come first. */
export const ORDERS = ['name', 'state', 'today', 'week', 'month', 'calls', 'denied', 'limit'] as const;

/** `calls` and `denied` are of today. `namespace` is '' and `state` null unless it is an agent. */
export type SpendRow = {
  readonly name: string;
  readonly namespace: string;
  readonly state: AgentState | null;
  readonly today: number;
  readonly week: number;
  readonly month: number;
  /** The last 14, today last. */
  readonly days: readonly number[];
  readonly calls: number;
  readonly denied: number;
  /** The fullest. */
  readonly limit: LimitRow | null;
};

/** `GET rows?by=agent&order=-month&q=&after=`. `count` and `sum` are of all rows that match `q`. */
export type RowsReply = {
  readonly count: number;
  readonly sum: SpendRow;
  readonly rows: readonly SpendRow[];
  readonly after: string | null;
};

/** One line of Activity. `what` goes on where `who` ends: "stopped test-fixer". `way`: page, command, policy, webhook. */
export type ActRow = {
  readonly at: string;
  readonly who: string;
  readonly what: string;
  /** The limit or policy; '' where there is none. */
  readonly on: string;
  readonly reason: string;
  readonly way: string;
};

/** `GET activity?after=`: the newest first. */
export type ActivityReply = { readonly acts: readonly ActRow[]; readonly after: string | null };

/** `GET limits?after=`: the fullest first. `behind`: sidecars that are not at that revision. */
export type LimitsReply = {
  readonly revision: number;
  readonly sidecars: { readonly connected: number; readonly behind: number };
  readonly limits: readonly LimitRow[];
  readonly after: string | null;
};

/** What an agent used today of one model or tool, or in one session. */
export type PartRow = { readonly name: string; readonly today: number; readonly calls: number };

/** `GET agents/NAME?namespace=`. */
export type AgentReply = SpendRow & {
  readonly sentence: string;
  readonly blocked: Blocked | null;
  readonly mayStop: boolean;
  readonly limits: readonly LimitRow[];
  readonly models: readonly PartRow[];
  readonly tools: readonly PartRow[];
  readonly sessions: readonly PartRow[];
  /** The last 50 that were denied or held. */
  readonly decisions: readonly {
    readonly id: string;
    readonly at: string;
    readonly outcome: 'deny' | 'hold';
    readonly call: string;
    readonly why: string;
  }[];
  readonly acts: readonly ActRow[];
};

/** `POST answers/ID`. Without `amount` a yes gives what was asked for. */
export type AnswerRequest = { readonly allow: boolean; readonly amount?: number };

/** `POST stops`. */
export type StopRequest = {
  readonly on: { readonly namespace: string; readonly agent: string };
  readonly until: string | null;
  readonly reason: string;
};

/** `POST extras`: more of a budget, for this period. */
export type ExtraRequest = { readonly limit: string; readonly amount: number };

/** What every act answers. `undo`: for `POST undo {undo}`; null where it cannot be taken back. */
export type ActReply = { readonly message: string; readonly undo: string | null };
