// The part of the web UI's API that performs actions and lists them. See `page-api.ts` for the conventions.

import type { RememberScope } from '../approvals/approval.ts';

/**
 * One row of the Activity view. `what` completes the sentence that starts with `who`, as in "stopped test-fixer". `way`
 * is the action's source: page, command, policy or webhook.
 */
export type ActionRow = {
  readonly at: string;
  readonly who: string;
  readonly what: string;
  /** The limit or policy; '' if there is none. */
  readonly on: string;
  readonly reason: string;
  readonly way: string;
  /** The token for `POST undo`, if the viewer can still revert this top-up or withdraw this approval. */
  readonly undo?: string | undefined;
};

/** A call that was denied or held. `id` is for `flyball explain`, and `call` is its model or tool. */
export type DecisionRow = {
  readonly id: string;
  readonly at: string;
  readonly outcome: 'deny' | 'hold';
  readonly call: string;
  readonly why: string;
};

/** A group of `count` denied calls with the same agent, model or tool, and cause. The row shows the latest of them. */
export type DenialRow = DecisionRow & {
  readonly agent: { readonly name: string; readonly namespace: string };
  readonly count: number;
};

/** `GET activity?after=`: the newest first. `after` pages through `acts`. */
export type ActivityReply = {
  readonly acts: readonly ActionRow[];
  readonly after: string | null;
  /** At most 20 rows. They are built from each agent's last 50 denied or held calls. */
  readonly denials: readonly DenialRow[];
  readonly denialsNotListed: number;
  /** The latest remembered approvals that are still in force. */
  readonly remembered: readonly ActionRow[];
  readonly rememberedNotListed: number;
};

/** `POST answers/ID`. Without `amount`, an approval adds the requested amount. */
export type VerdictRequest = {
  readonly allow: boolean;
  readonly amount?: number;
  readonly remember?: RememberScope;
};

/** `POST stops`. */
export type StopRequest = {
  readonly on: { readonly namespace: string; readonly agent: string };
  readonly until: string | null;
  readonly reason: string;
};

/** `POST extras`: adds a top-up to a budget, for this period. */
export type ExtraRequest = { readonly limit: string; readonly amount: number };

/** The response to every action. `undo` is the token for `POST undo {undo}`; null if the action cannot be undone. */
export type ActionReply = { readonly message: string; readonly undo: string | null };

/** `GET calls/ID`: like `Blocked.toolArguments`, but without the cuts. */
export type CallReply = { readonly toolArguments: string };
