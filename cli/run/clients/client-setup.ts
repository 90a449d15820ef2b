// Client-specific setup for `flyball run`. Some of the clients in lib/agent-env/clients.ts need more than base URL
// variables.

import type { NamedUpstreams } from '../../../lib/agent-env/base-urls.ts';
import type { CommandCapture } from '../../capture/capture-command.ts';
import type { Terminal } from '../../command/command.ts';

/** The arguments and environment that a command is started with. */
export type StartedCommand = { readonly words: readonly string[]; readonly env: NodeJS.ProcessEnv };

/** Information available before the sidecar starts. `terminal.env` is the user's own environment. */
export type RunRequest = {
  readonly words: readonly string[];
  readonly terminal: Terminal;
  readonly upstreams: NamedUpstreams | undefined;
  /** Whether the run joins an existing sidecar. A joined sidecar's upstreams cannot be changed. */
  readonly isJoined: boolean;
  readonly isCaptured: boolean;
  readonly clientLimits: boolean;
};

/** Information available once the sidecar is running. */
export type RunningSidecar = {
  /** The value of FLYBALL_URL. */
  readonly url: string;
  readonly capture: CommandCapture['mode'];
  /** Whether to leave this base URL unchanged for the command, because calls to it are captured. */
  keeps(url: URL): boolean;
};

/** The setup for one client. It applies to every command, because any command may launch that client. */
export type ClientSetup = (request: RunRequest) => {
  /** The requested upstreams plus those that the client needs. Omitted if the client needs no extra ones. */
  readonly upstreams?: NamedUpstreams | undefined;
  /** Adjusts a command whose base URLs are already set. */
  apply(command: StartedCommand, sidecar: RunningSidecar): StartedCommand;
};
