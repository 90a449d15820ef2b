// Parses the documents of a published revision individually, so that an invalid one does not block the others.

import { parseJsonText } from '../common/json-text.ts';
import { policyLabel } from '../denial/denial.ts';
import { DocumentCache } from './document-cache.ts';
import { identityOf, parsePolicy } from './parse.ts';
import type { Policy, PolicyProblem } from './policy.ts';
import type { PolicyLoad, SourceProblem } from './policy-source.ts';
import { describeOutdated } from './problem.ts';
import { fromSidecarDocument } from './sidecar-documents.ts';
import { readStandIn } from './stand-in.ts';

type ValidPolicy = { readonly policy: Policy; readonly text: string; readonly warnings: readonly string[] };

type ReadResult = { readonly identity: string | undefined } & (
  | ValidPolicy
  | { readonly problems: readonly PolicyProblem[]; readonly standIn: Policy | undefined }
);

function readDocument(text: string): ReadResult {
  const document = fromSidecarDocument(parseJsonText(text));
  const [identity, parsed] = [identityOf(document), parsePolicy(document, 'stored')];
  if (parsed.kind === 'invalid')
    return {
      identity,
      problems: parsed.problems,
      standIn: readStandIn(document, 'upgrade-the-sidecar')?.policy,
    };
  const { policy, outdated = [] } = parsed;
  const warnings = outdated.map((each) => `${policyLabel(policy)}: ${describeOutdated(each)}`);
  return { identity, policy, text, warnings };
}

/** Remembers the last valid version of each policy. */
export class LastGoodPolicies {
  /** Keyed by identity; undefined before the first load. */
  #good: ReadonlyMap<string | undefined, ValidPolicy> | undefined;
  readonly #documents = new DocumentCache(readDocument);
  readonly #deniesUnread: boolean;

  /** With `deniesUnread`, a policy that was never valid denies the agents that it selects. Otherwise it is left out. */
  constructor({ deniesUnread = false } = {}) {
    this.#deniesUnread = deniesUnread;
  }

  /**
   * Returns the policies to enforce. If a policy cannot be parsed, `unread` gives the reason and its last valid version
   * is used, if there is one. If a policy has several documents, the first valid one wins. The load fails if no
   * document yields a policy. Warnings report values that only earlier versions accepted, and start with the policy's
   * label. Only changed documents are parsed, in short steps.
   */
  *read(revision: number, documents: readonly string[]): Generator<undefined, PolicyLoad> {
    const good = new Map<string | undefined, ValidPolicy>();
    const unread: SourceProblem[] = [];
    const missed = new Map<string | undefined, Policy | undefined>();
    for (const [at, read] of (yield* this.#documents.mapAll(documents)).entries()) {
      const { identity } = read;
      if (good.has(identity)) continue;
      if ('policy' in read) {
        good.set(identity, read);
        continue;
      }
      missed.getOrInsert(identity, read.standIn);
      const where = `revision ${revision}, document ${at + 1}${identity === undefined ? '' : ` (${identity})`}`;
      unread.push(...read.problems.map((problem) => ({ ...problem, where })));
    }
    return this.#conclude(good, missed, unread);
  }

  #conclude(
    good: Map<string | undefined, ValidPolicy>,
    missed: ReadonlyMap<string | undefined, Policy | undefined>,
    unread: readonly SourceProblem[],
  ): PolicyLoad {
    const standIns: Policy[] = [];
    for (const [identity, standIn] of missed) {
      const last = good.get(identity) ?? this.#good?.get(identity);
      if (last !== undefined) good.set(identity, last);
      else if (standIn !== undefined && this.#deniesUnread) standIns.push(standIn);
    }
    if (good.size + standIns.length === 0 && unread.length > 0) return { kind: 'broken', problems: unread };
    this.#good = good;
    const all = [...good.values()];
    return {
      kind: 'loaded',
      policies: [...all.map(({ policy }) => policy), ...standIns],
      documents: all.map(({ text }) => text),
      warnings: all.flatMap(({ warnings }) => warnings),
      ...(unread.length > 0 && { unread }),
    };
  }
}
