// An allowed call as recorded in a log, and the keys under which limits could count it.

import type { Call, KeyPart } from '../call/call.ts';

/** The data available about a call when it is allowed. */
export type ObservedCall = Pick<Call, 'kind' | 'tenant' | 'agent' | 'user' | 'tool' | 'model'> & {
  /** Wall clock in milliseconds. */
  readonly atMs: number;
  /** The session that the caller named. It is absent for a call that shares the session of its pod. */
  readonly session: string | undefined;
};

/** A call's actual usage. Tokens are those that limits count. */
export type ObservedUsage = {
  readonly inputTokens: number;
  readonly outputTokens: number;
  readonly costMicros: number;
  readonly isPriceGuessed?: boolean;
  /** Whether a cost of 0 is known. Otherwise it may stand for a missing price. */
  readonly isFree?: boolean;
};

/** A key part by which an agent's calls can be grouped; `agent` is the agent as a whole. */
export type KeyKind = Extract<KeyPart, 'agent' | 'user' | 'session' | 'tool' | 'model'>;

/** The kinds of key that get rates and concurrency limits, in the order in which limits are suggested. */
export const KEY_KINDS: readonly KeyKind[] = ['agent', 'user', 'tool', 'model'];

/** Whether the call has a key of this kind. Model calls have no tool key, and other calls have no model key. */
export function hasKey(kind: KeyKind, call: Pick<ObservedCall, 'kind'>): boolean {
  if (kind === 'tool') return call.kind !== 'LLM';
  return kind !== 'model' || call.kind === 'LLM';
}

/** The key of a call's agent, unique across tenants. */
export function agentKeyOf({ tenant, agent }: ObservedCall): string {
  return `${tenant}\n${agent}`;
}

/** The key of a call, unique across agents. */
export function keyOf(kind: KeyKind, call: ObservedCall): string {
  if (kind === 'session') return `${keyOf('user', call)}\n${call.session}`;
  return kind === 'agent' ? agentKeyOf(call) : `${agentKeyOf(call)}\n${call[kind]}`;
}
