// Where policies come from: the port, and what one reading of it yields.

import type { Policy, PolicyProblem } from './policy.ts';

/** A problem in one document of a source. */
export type SourceProblem = PolicyProblem & {
  /** File as given by the user, with `:line` where that is known. */
  readonly where: string;
};

/** A problem of a whole file. */
export function fileProblem(path: string, message: string): SourceProblem {
  return { where: path, path: '', value: '', message };
}

/** One reading of a source: all of its policies, or everything that is wrong with them. */
export type PolicyLoad =
  | {
      readonly kind: 'loaded';
      readonly policies: readonly Policy[];
      /** The resources as JSON, in the order of `policies`. */
      readonly documents: readonly string[];
      /** Policies that are there and not valid, as KIND/NAMESPACE/NAME or KIND/NAME: what was in force of them stays so. */
      readonly kept?: readonly string[];
      readonly warnings: readonly string[];
    }
  | { readonly kind: 'broken'; readonly problems: readonly SourceProblem[] };

/** A source of policies: a directory, the control plane, or a cluster. */
export interface PolicySource {
  /** Reads everything now. Never rejects: what cannot be read is a problem of the load. */
  load(): Promise<PolicyLoad>;
  /** Calls `changed` with a new load whenever the source has changed since the last load. */
  watch(changed: (load: PolicyLoad) => void): void;
  /** Who changed or deleted each policy last, by KIND/NAMESPACE/NAME or KIND/NAME; absent where nobody knows. May reject. */
  authors?(): Promise<ReadonlyMap<string, string>>;
  close(): void;
}
