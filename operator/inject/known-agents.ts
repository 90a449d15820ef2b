// Recognizes the known agents in a container, and says what each needs before its calls reach the sidecar.

import type { ProviderAddress } from '../../lib/agent-env/base-urls.ts';
import { CLIENTS, type Client, CODEX, clientsOfCommand, GEMINI_CLI } from '../../lib/agent-env/clients.ts';
import type { Environment } from './container-environment.ts';
import type { InjectionSettings } from './injection-settings.ts';
import { type Container, imageNameOf } from './pod.ts';
import { POD_KEYS } from './pod-keys.ts';

/** Agents' commands that also name unrelated images, folders and arguments, such as a model. */
const COMMON_WORDS = ['pi', 'hermes', 'claude', 'gemini', 'qwen'];

/** What precedes a program: the start of a command, a launcher, or a variable assignment. */
const BEFORE_PROGRAM = String.raw`(?:^|[;&|(\n]|(?:\s-\w*c|\s--|\b(?:exec|env|run|npx|uvx|tini|dumb-init|do|then|timeout \S+)|=\S*)\s)`;

/** Returns a warning for each agent in the container that needs a stronger capture mode than it has. */
export function describeUncapturedAgents(container: Container, mode: InjectionSettings['capture']): string[] {
  if (mode === 'all' || mode === 'auto') return [];
  const hasBaseUrlArgument = wordsOf(container).some((word) => word.includes('OPENAI_BASE_URL'));
  return agentsIn(container).flatMap((agent) => {
    const { name, needsCapture, lead } = agent;
    if (needsCapture === undefined || needsCapture === mode) return [];
    // An agent without a `lead` would still call its other providers directly.
    if (lead !== undefined && hasBaseUrlArgument) return [];
    const alternative = agent === CODEX ? `, or start it with -c ${CODEX.key}=$(OPENAI_BASE_URL)` : '';
    return `the container ${container.name} runs ${name}, which can ignore the base URL variables and call providers directly; add the annotation ${POD_KEYS.capture.key}: ${needsCapture}${alternative}`;
  });
}

/** Whether the provider's base URL would keep one of the container's agents from starting without a setting. */
export function rejectsBaseUrl(container: Container, { name }: ProviderAddress): boolean {
  return name === 'gemini' && agentsIn(container).includes(GEMINI_CLI);
}

/**
 * Warns about an agent that needs a setting to start with the `governed` variables. That is not a bypass, and the image
 * may have the setting already.
 */
export function describeNeededSettings(container: Container, governed: Environment['variables']): string[] {
  return governed.has('GOOGLE_GEMINI_BASE_URL') && agentsIn(container).includes(GEMINI_CLI)
    ? [`the container ${container.name}: ${GEMINI_CLI.lead}`]
    : [];
}

/**
 * Returns the known agents that a container runs. A pod does not show the entry point of an image, so the image's name
 * and the variables count too.
 */
export function agentsIn(container: Container): Client[] {
  const started = clientsOfCommand(wordsOf(container)).filter((client) => isStarted(client, container));
  const image = imageNameOf(container);
  return CLIENTS.filter(
    (client) =>
      started.includes(client) ||
      client.commands.some(
        (command) => command.split('/').at(-1) === image && !COMMON_WORDS.includes(image),
      ) ||
      container.env?.some(({ name }) => client.homeVariables?.includes(name)),
  );
}

/** A command that is a common word counts only where a program stands, and not in `python calc.py pi`. */
function isStarted({ commands }: Client, container: Container): boolean {
  const line = wordsOf(container).join(' ');
  return commands.some((command) =>
    COMMON_WORDS.includes(command)
      ? new RegExp(`${BEFORE_PROGRAM}\\s*(?:\\S*/)?${command}(?![\\w./-])`).test(line)
      : line.includes(command),
  );
}

function wordsOf({ command, args }: Container): string[] {
  return [...(command ?? []), ...(args ?? [])];
}
