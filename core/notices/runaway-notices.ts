// Notices about runaway agents that were detected but not stopped. No state indicates whether a runaway is still going,
// so each notice lasts for a fixed time after the last report.

import { hasWildcard } from '../policy/value/glob.ts';
import { RUNAWAY_RULES } from '../runaways/runaway-rules.ts';
import { targetAsFlags } from '../stops/target-words.ts';
import type { Notice, ToCommand } from './notice.ts';
import { hourOf, summarizeByNamespace } from './storm.ts';

/** `creep`: see `findGrowth`. `cache_misses`: see `CacheMisses`. */
export const NOTICED_RULES = [...RUNAWAY_RULES, 'creep', 'cache_misses'] as const;

export type RunawayReport = {
  readonly rule: (typeof NOTICED_RULES)[number];
  /** The agent's name, or '' for the `creep` rule, which covers a whole namespace. */
  readonly agent: string;
  /** What was detected, and its consequence. */
  readonly sentences: string;
};

export const RUNAWAY_NOTICE_MS = 900_000;

/** Maximum number of reports that are kept per namespace. */
const MAX_REPORTS = 1_000;

/** Says how to look into a runaway, and how to stop it. `agent` is '' if the notice is about a whole namespace. */
export function toRunawayRemedy(toCommand: ToCommand, namespace: string | undefined, agent = ''): string {
  const check = `To see the usage, run \`${toCommand('usage --since 7d --by agent,model', namespace)}\`.`;
  // A stop would read a wildcard in a reported name as a glob.
  if (agent === '' || hasWildcard(agent) || namespace === undefined) return check;
  const stop = toCommand(`stop ${targetAsFlags({ namespace, agent })}`);
  return `${check} If the behavior is unintended, stop the agent: \`${stop}\`.`;
}

/** Emits one notice per hour for each agent and rule, regardless of how many conversations and sidecars report it. */
export class RunawayNotices {
  readonly #byNamespace = new Map<string, Map<string, Notice>>();
  readonly #toCommand: ToCommand;

  constructor(toCommand: ToCommand) {
    this.#toCommand = toCommand;
  }

  add(namespace: string, { rule, agent, sentences }: RunawayReport, wallMs: number): void {
    const notices = this.#byNamespace.getOrInsertComputed(namespace, () => new Map<string, Notice>());
    const key = `${rule} ${agent}`;
    if (notices.size >= MAX_REPORTS && !notices.has(key)) return;
    notices.set(key, {
      kind: 'FlyballRunaway',
      labels: { namespace, ...(agent !== '' && { agent }), rule },
      occasion: String(hourOf(wallMs)),
      cause: sentences,
      wayOut: toRunawayRemedy(this.#toCommand, namespace, agent),
      untilMs: wallMs + RUNAWAY_NOTICE_MS,
    });
  }

  /** Returns the active notices, and drops the expired ones. */
  at(wallMs: number): Notice[] {
    for (const [namespace, notices] of this.#byNamespace) {
      for (const [key, { untilMs }] of notices) if (untilMs <= wallMs) notices.delete(key);
      if (notices.size === 0) this.#byNamespace.delete(namespace);
    }
    const all = [...this.#byNamespace.values()].flatMap((notices) => [...notices.values()]);
    const toWayOut = (namespace?: string): string => toRunawayRemedy(this.#toCommand, namespace);
    return summarizeByNamespace(all, { words: 'runaways were detected', toWayOut }, wallMs);
  }
}
