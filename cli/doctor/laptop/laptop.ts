// What the checks of `flyball doctor` read.

import type { PolicyLoad } from '../../../core/policy/policy-source.ts';
import type { SidecarSettings } from '../../../sidecar/settings/settings.ts';
import type { CheckFinding } from '../check.ts';

/** The settings of `flyball run` that the doctor takes too. */
export type LaptopSettings = Pick<
  SidecarSettings,
  | 'policies'
  | 'labels'
  | 'namespace'
  | 'namespaceLabels'
  | 'state'
  | 'port'
  | 'healthPort'
  | 'upstreams'
  | 'upstreamCa'
  | 'prices'
>;

/** This machine as a `flyball run` in the current directory would find it. */
export type Laptop = {
  readonly settings: LaptopSettings;
  readonly env: NodeJS.ProcessEnv;
  readonly version: string;
  /** Undefined if there are none. */
  readonly policies: { readonly paths: readonly string[]; readonly load: PolicyLoad } | undefined;
  /** Why the state folder hangs. Nothing in it may be touched then. */
  readonly hang: string | undefined;
  /** The server that `run` would join. */
  readonly join: URL | undefined;
  /** Whether other hosts may be contacted. */
  readonly mayConnect: boolean;
  /** The problems of joining that server. */
  tryJoin(server: URL): Promise<readonly string[]>;
};

/** Like a check of a cluster, but it looks for itself. It changes nothing, and never rejects. */
export type LaptopCheck = {
  readonly name: string;
  readonly severity: 'mistake' | 'risk';
  find(laptop: Laptop): readonly CheckFinding[] | Promise<readonly CheckFinding[]>;
};

/** A finding from one of Flyball's own messages, whose last clause is the fix. `otherwise` is for one without. */
export function fromMessage(where: string, message: string, otherwise: string): CheckFinding {
  const [, problem = message, fix = otherwise] =
    /^(.+?); (.+)$/.exec(message) ?? /^(.+): (.+)$/.exec(message) ?? [];
  return { where, problem, fix };
}
