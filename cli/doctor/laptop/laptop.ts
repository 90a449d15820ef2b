// The inputs to the `flyball doctor` checks.

import type { PolicyLoad } from '../../../core/policy/policy-source.ts';
import type { Secret } from '../../../lib/runtime/secret.ts';
import type { SidecarSettings } from '../../../sidecar/settings/settings.ts';
import type { CheckFinding } from '../check.ts';

/** The settings of `flyball run` that the doctor also accepts. */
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

/** The local environment as seen by a `flyball run` started in the current directory. */
export type Laptop = {
  readonly settings: LaptopSettings;
  readonly env: NodeJS.ProcessEnv;
  /** See `Invocation.secretEnv`. */
  readonly secretEnv?: Secret<NodeJS.ProcessEnv> | undefined;
  readonly version: string;
  /** The always-on policies and the named ones, where they exist. They are loaded separately. */
  readonly policies: readonly { readonly paths: readonly string[]; readonly load: PolicyLoad }[];
  /** An error message if access to the state folder hangs. If set, checks must not access the folder. */
  readonly hang: string | undefined;
  /** The server that `run` would join. */
  readonly join: URL | undefined;
  /** Whether other hosts may be contacted. */
  readonly mayConnect: boolean;
  /** Tries to join the server and returns any problems. */
  tryJoin(server: URL): Promise<readonly string[]>;
};

/** A local check. Unlike a cluster check, it gathers its own data. It is read-only and never rejects. */
export type LaptopCheck = {
  readonly name: string;
  readonly severity: 'mistake' | 'risk';
  find(laptop: Laptop): readonly CheckFinding[] | Promise<readonly CheckFinding[]>;
};

/**
 * Converts a Flyball error message to a finding. The message's last clause becomes the fix, with `otherwise` as the
 * fallback.
 */
export function fromMessage(where: string, message: string, otherwise: string): CheckFinding {
  const [, problem = message, fix = otherwise] =
    /^(.+?); (.+)$/.exec(message) ?? /^(.+): (.+)$/.exec(message) ?? [];
  return { where, problem, fix };
}
