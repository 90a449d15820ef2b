// The variables of the command of `flyball run`, before those of capture.

import type { NamedUpstreams } from '../../wire/base-urls.ts';
import type { CaptureMode } from '../capture/capture-setting.ts';
import type { Terminal } from '../command/command.ts';
import { governedEnvironment, grpcEnvironment, withForwardProxy } from '../serve/environment.ts';
import { clientLimitsEnvironment } from './client-limits.ts';
import type { CommandGovernor } from './command-governor.ts';
import { geminiApiBase } from './gemini-api-base.ts';
import { geminiEnvironment } from './gemini-cli.ts';

type GovernedCommand = {
  readonly settings: {
    readonly upstreams: NamedUpstreams | undefined;
    readonly capture: CaptureMode;
    readonly clientLimits: boolean;
  };
  readonly rest: readonly string[];
  readonly terminal: Terminal;
};

/** Under `--capture off` these providers keep their base URLs, unless the user names them. */
const ONLY_WITH_CAPTURE: ReadonlySet<string> = new Set(['aws-anthropic', 'azure-anthropic']);

/** The user's environment, with its base URLs at the sidecar. */
export function toCommandEnvironment(
  { settings: { upstreams, capture, clientLimits }, rest, terminal }: GovernedCommand,
  { url, providers, proxy, grpcTarget }: Extract<CommandGovernor, { kind: 'found' }>,
): NodeJS.ProcessEnv {
  const isCaptured = capture !== 'off';
  const overridden = providers.filter(
    ({ name }) => isCaptured || upstreams?.has(name) || !ONLY_WITH_CAPTURE.has(name),
  );
  // Gemini CLI runs in Node, so with an API key it needs no base URL to be captured.
  const ofGemini =
    isCaptured && terminal.env.GEMINI_API_KEY ? { ...terminal, err: () => undefined } : terminal;
  const env = geminiEnvironment(rest, ofGemini, {
    ...withForwardProxy(governedEnvironment(terminal.env, url, overridden, upstreams), proxy),
    ...(isCaptured && geminiApiBase(url, upstreams, terminal.env)),
    ...grpcEnvironment(grpcTarget),
  });
  return clientLimits ? clientLimitsEnvironment(env) : env;
}
