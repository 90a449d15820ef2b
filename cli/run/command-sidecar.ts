// Types that describe the sidecar governing a command, whether dedicated or joined.

import type { Policy } from '../../core/policy/policy.ts';
import type { ProviderAddress } from '../../lib/agent-env/base-urls.ts';
import type { Client } from '../../lib/agent-env/clients.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import type { Captured } from '../../sidecar/front-ends/capture/captured.ts';
import type { GatewayClientSettings } from '../../sidecar/front-ends/gateway/settings.ts';
import type { ConfiguredUpstream } from '../../sidecar/observe/bypass/destinations.ts';
import type { Sidecar } from '../../sidecar/start/sidecar.ts';
import type { Terminal } from '../command/command.ts';
import type { StandaloneOptions } from '../local-sidecar/in-process-sidecar.ts';
import type { RunUsage, SummaryForm } from '../local-sidecar/output/summary.ts';
import type { LIMIT_FLAGS } from './flag-limits/flags.ts';

/** The sidecar that governs the command, or the problems that prevent it. */
export type CommandSidecar =
  | {
      readonly kind: 'found';
      readonly origin: string;
      /** The command's FLYBALL_URL, which identifies the agent and this run. */
      readonly url: string;
      /** The address of the sidecar's gRPC API, or undefined if the sidecar does not serve gRPC. */
      readonly grpcTarget: string | undefined;
      /** The URL of the sidecar's forward proxy, or undefined if the command should not use the proxy. */
      readonly proxy: string | undefined;
      /** The providers whose base URLs point at the sidecar. */
      readonly providers: readonly ProviderAddress[];
      /**
       * Warnings about a joined sidecar. They say where prompts are sent, and which of the command's providers are not
       * governed.
       */
      readonly warnings: string;
      readonly upstreams: readonly ConfiguredUpstream[];
      readonly heading: string;
      /** The policies that this process read from files at its start. */
      readonly policies: readonly Policy[];
      /** Set if calls are captured. */
      readonly captured: Captured | undefined;
      /** Set if the sidecar runs in this process. */
      readonly sidecar?: Sidecar;
      /** Call with the pid of the command, once it has started. */
      readonly commandStarted?: ((pid: number) => void) | undefined;
      /**
       * Closes the sidecar, or disconnects from a joined one. Call it after the command has ended. Resolves to the
       * usage, or to undefined if the usage is unknown.
       */
      leave(): Promise<RunUsage | undefined>;
    }
  | { readonly kind: 'none'; readonly problems: readonly string[] };

/** The options of `connectSidecar`. */
export type CommandSidecarOptions = Pick<
  StandaloneOptions,
  | 'isSavedElsewhere'
  | 'flagPolicy'
  | 'alwaysOnFolder'
  | 'capture'
  | 'heldKeys'
  | 'matches'
  | 'joined'
  | 'onCall'
  | 'showsCodeOnDemand'
  | 'lacksApprover'
> & {
  /** The name of the process in messages, unless it is a run. */
  readonly name?: string;
  readonly settings: StandaloneOptions['settings'] &
    Partial<GatewayClientSettings & SettingsOf<typeof LIMIT_FLAGS>> & {
      readonly join: URL | undefined;
      readonly summary: SummaryForm;
    };
  readonly terminal: Terminal;
  readonly version: string;
  /** The known agent that the command starts, if any. */
  readonly client?: Client | undefined;
  /** Called once the sidecar has started or was joined, with its `policies`. */
  readonly onStarted?: StandaloneOptions['onStarted'];
};
