// The dependencies and callbacks that a sidecar is started with.

import type { PolicySource } from '../core/policy/policy-source.ts';
import type { Clock } from '../runtime/clock.ts';
import type { Lifecycle } from '../runtime/lifecycle.ts';
import type { Log } from '../runtime/log.ts';
import type { OnEvent } from './events.ts';
import type { AgentRoster } from './identity/agent-roster.ts';
import type { Confirmation } from './identity/confirmation.ts';
import type { Workload } from './identity/identity.ts';
import type { UserTokens } from './identity/user-tokens.ts';
import type { Provider } from './protocol/providers.ts';
import type { UsageTotals } from './records/usage-totals.ts';
import type { BudgetFolder } from './usage-store/persistent-usage.ts';

/** In PEM. `key` is that of `cert`. */
export type CaptureCertificates = { readonly ca: string; readonly cert: string; readonly key: string };

/** Which calls that ignore the base URLs are captured: see docs/capture.md. */
export type CaptureWish = {
  readonly mode: 'hooks' | 'all';
  /** Resolves to the certificates for these DNS names. */
  certify(names: readonly string[]): Promise<CaptureCertificates>;
};

/** What leads an agent's connections to the sidecar. */
export type Captured = {
  readonly mode: CaptureWish['mode'];
  readonly port: number;
  /** In PEM. */
  readonly ca: string;
  /** The DNS names whose TLS is opened. One may begin with `*.`. */
  readonly names: readonly string[];
  /** Each `HOST:PORT` whose connections belong at `port`. */
  readonly addresses: readonly string[];
  /** Whether the upstream `gemini` is at Google's own host. */
  readonly isGeminiUsual: boolean;
};

/** Everything that a sidecar needs besides its settings. */
export type SidecarParts = {
  /** The version of this build. */
  readonly version: string;
  /** The source of policies. Undefined if they come from a control plane. */
  readonly source: PolicySource | undefined;
  readonly workload: Workload;
  /** Whether a policy has the name of this agent. Left out under a control plane. */
  readonly namesAgent?: ((agent: string) => boolean) | undefined;
  readonly log: Log;
  readonly providers: readonly Provider[];
  /** The URLs of the built-in upstreams, by name. Settings may replace them. */
  readonly upstreams: ReadonlyMap<string, URL>;
  /**
   * The folder of the budgets that all `flyball run` processes of this user share, unless the setting `state` is given.
   * Undefined: budgets are not saved.
   */
  readonly budgets?: BudgetFolder | undefined;
  /** Undefined: nothing is captured. */
  readonly capture?: CaptureWish | undefined;
  /** Set in a team server. Its gate proves users in its own way, and keeps their totals and agent names apart. */
  readonly team?:
    | {
        readonly totals: UsageTotals;
        readonly roster: AgentRoster;
        extendTokens(tokens: UserTokens): UserTokens;
      }
    | undefined;
  /** The user's state folder, to which `flyball stop` writes. Undefined: no stops are read from disk. */
  readonly stopFolder?: string | undefined;
  /**
   * The same folder, if this process may add to it: quarantines, stops from its page, answers to approval requests,
   * changes of budgets, and which notices were sent. Undefined: these end with the process.
   */
  readonly recordFolder?: string | undefined;
  /** How a person proves their presence to lift a stop or allow more. Undefined: those routes are not served. */
  readonly confirmation?: Confirmation | undefined;
  readonly onEvent: OnEvent;
};

/** The clock and lifecycle that all components share. Components stop in the reverse order of their start. */
export type ProcessContext = { readonly clock: Clock; readonly lifecycle: Lifecycle };

/** The shutdown time for components that only have to flush their data. */
export const CLOSE_GRACE_MS = 2_000;
