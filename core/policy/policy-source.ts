// The interface for loading policies, and the result of one load.

import type { Policy, PolicyProblem } from './policy.ts';

/** A problem in one document of a source. */
export type SourceProblem = PolicyProblem & {
  /** The file as the user gave it, with `:line` if that is known. */
  readonly where: string;
};

/**
 * A problem with a value that only earlier versions accepted. `document` is the JSON of the valid resource that
 * contains the value.
 */
export type OutdatedText = SourceProblem & { readonly document: string };

/** A problem of a whole file. */
export function fileProblem(path: string, message: string): SourceProblem {
  return { where: path, path: '', value: '', message };
}

/** One load of a source: all of its policies, or all of their problems. */
export type PolicyLoad =
  | {
      readonly kind: 'loaded';
      readonly policies: readonly Policy[];
      /** The resources as JSON, in the order of `policies`. Stand-ins for `unread` policies come last, and have none. */
      readonly documents: readonly string[];
      /**
       * Policies that exist but are invalid, as KIND/NAMESPACE/NAME or KIND/NAME. Their last valid version stays
       * active.
       */
      readonly kept?: readonly string[];
      /** The documents to publish for those of `kept` that have no such version. See stand-in.ts. */
      readonly standIns?: readonly string[];
      readonly warnings: readonly string[];
      readonly outdated?: readonly OutdatedText[];
      /** Why some policies of a published revision cannot be read. The others are loaded. */
      readonly unread?: readonly SourceProblem[];
    }
  | {
      readonly kind: 'broken';
      readonly problems: readonly SourceProblem[];
      /** Hints that may explain the problems, such as skipped files. */
      readonly warnings?: readonly string[];
      /** The resources that are valid, as JSON. A replica publishes them. */
      readonly documents?: readonly string[];
      readonly outdated?: readonly OutdatedText[];
    };

/**
 * A source of policies: a folder, the control plane or a cluster.
 *
 * @example
 * const onLoad = (load: PolicyLoad) => {
 *   if (load.kind === 'loaded') enforce(load.policies);
 * };
 * onLoad(await source.load());
 * source.watch(onLoad);
 */
export interface PolicySource {
  /** Reads all policies now. Never rejects: a read error becomes a problem of the load. */
  load(): Promise<PolicyLoad>;
  /** Calls `changed` with a new load whenever the source has changed since the last load. */
  watch(changed: (load: PolicyLoad) => void): void;
  /**
   * Returns who last changed or deleted each policy, keyed by KIND/NAMESPACE/NAME or KIND/NAME. Unknown authors have no
   * entry.
   *
   * @throws (as a rejection) if the authors cannot be read.
   */
  authors?(): Promise<ReadonlyMap<string, string>>;
  close(): void;
}
