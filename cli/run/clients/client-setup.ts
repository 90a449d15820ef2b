// What `flyball run` does for the clients of lib/agent-env/clients.ts that base URL variables alone do not serve.

import type { NamedUpstreams } from '../../../lib/agent-env/base-urls.ts';
import type { CommandCapture } from '../../capture/capture-command.ts';
import type { Terminal } from '../../command/command.ts';

/** What a command is started with. */
export type StartedCommand = { readonly words: readonly string[]; readonly env: NodeJS.ProcessEnv };

/** What is known before the sidecar starts. `terminal.env` is the user's own environment. */
export type RunRequest = {
  readonly words: readonly string[];
  readonly terminal: Terminal;
  readonly upstreams: NamedUpstreams | undefined;
  /** The sidecar is joined, so its upstreams cannot be changed. */
  readonly isJoined: boolean;
  readonly isCaptured: boolean;
  readonly clientLimits: boolean;
};

/** What is known once it runs. */
export type RunningSidecar = {
  /** FLYBALL_URL. */
  readonly url: string;
  readonly capture: CommandCapture['mode'];
  /** Whether the command keeps this base URL, because its calls there are captured. */
  keeps(url: URL): boolean;
};

/** The changes for one client. Any command may start it, so they apply to all. */
export type ClientSetup = (request: RunRequest) => {
  /** The upstreams of the request, and those that the client needs. Absent if it needs none. */
  readonly upstreams?: NamedUpstreams | undefined;
  /** Adjusts a command whose base URLs are already set. */
  apply(command: StartedCommand, sidecar: RunningSidecar): StartedCommand;
};
