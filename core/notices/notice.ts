// A notice: a condition that people should know about while it lasts. Notices are derived from the state of budgets and
// stops, so every process that sees the same state creates the same notices.

import type { LimitRule } from '../policy/plan.ts';
import { hasWildcard } from '../policy/value/glob.ts';
import { quoted } from '../stops/target-words.ts';

/** The severity of each notice kind. The kind is also used as the alert name and as the section name in the runbook. */
export const NOTICE_KINDS = {
  FlyballApprovalRequested: 'warning',
  FlyballBudgetWarning: 'info',
  FlyballBudgetUsedUp: 'warning',
  FlyballBudgetWrittenOff: 'warning',
  FlyballRunaway: 'warning',
  FlyballRunawayStopped: 'warning',
  FlyballSidecarMissing: 'warning',
  FlyballStop: 'info',
} as const;

/**
 * Texts and labels contain client-supplied names, unescaped. They never contain a prompt, an argument or an API key.
 */
export type Notice = {
  readonly kind: keyof typeof NOTICE_KINDS;
  /** What the notice is about. Kind and labels together identify it among the active notices. */
  readonly labels: Readonly<Record<string, string>>;
  /** Distinguishes this occurrence from earlier and later notices with the same labels. */
  readonly occasion: string;
  /** What happened. */
  readonly cause: string;
  /** Describes when the condition ends, and how to resolve it. */
  readonly wayOut: string;
  /** The wall-clock expiry time; Infinity if it has no end. */
  readonly untilMs: number;
  /** If a group has many notices, one summary replaces them. */
  readonly group?: string;
  /** True if this notice summarizes its whole group. */
  readonly isSummary?: boolean;
  /** The text to send when the notice ends; absent if its end is not announced. */
  readonly ending?: string;
  /** Set if the notice is about a budget that several agents may share. */
  readonly spending?: KeyUsage;
};

/** The usage that counts against one key of a budget. `key` has the values of its parts, and `namespace` if it has one. */
export type KeyUsage = {
  readonly rule: Pick<LimitRule, 'unit' | 'match'>;
  readonly key: Readonly<Record<string, string>>;
};

/** The `scope` of a command that covers every namespace. */
export const ALL_NAMESPACES = '*';

/**
 * Expands `VERB FLAGS` into a full CLI command. The command targets the process that manages budgets and stops. `scope`
 * is the namespace for `kubectl flyball`, which would otherwise depend on the reader's context.
 */
export type ToCommand = (words: string, scope?: string) => string;

/** The `ToCommand` of a cluster. */
export function toKubectlCommand(words: string, scope?: string): string {
  if (scope === undefined) return `kubectl flyball ${words}`;
  return `kubectl flyball ${words} ${scope === ALL_NAMESPACES ? '-A' : `-n ${quoted(scope)}`}`;
}

/** The only namespace that a notice is about; undefined if there may be several. */
export function namespaceOfNotice({ labels: { namespace } }: Notice): string | undefined {
  return namespace === undefined || hasWildcard(namespace) ? undefined : namespace;
}

/** An id shared by notices with the same kind and labels. */
export function subjectOf({ kind, labels }: Notice): string {
  return JSON.stringify([kind, labels]);
}

/** An event id that is identical in every process. */
export function eventOf(notice: Notice): string {
  return JSON.stringify([notice.kind, notice.labels, notice.occasion]);
}
