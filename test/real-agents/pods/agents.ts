// The known agents that are tried with the variables of an injected pod.

import { CLIENTS, type Client } from '../../../lib/agent-env/clients.ts';
import { CAPTURED_PACKAGES, type CapturedPackage } from '../packages.ts';

/** Returns the known agent that a row of results belongs to, or undefined for a library. */
export function agentOfRow({ name }: { readonly name: string }): Client | undefined {
  return CLIENTS.find(({ commands: [command] }) => command === name.split(' ')[0]?.toLowerCase());
}

/** Returns a row that runs the package called `name` with another provider's model. */
function withModel(name: string, api: string, model: string): CapturedPackage[] {
  return CAPTURED_PACKAGES.filter((each) => each.name === name).map(({ command, ...rest }) => ({
    ...rest,
    name: `${name.split(' ')[0]} (${api})`,
    command: command.with(command.findLastIndex((word) => word === '-m' || word === '--model') + 1, model),
  }));
}

/** Ollama is left out, because a pod has none at its default address. */
export const POD_PACKAGES: readonly CapturedPackage[] = [
  ...CAPTURED_PACKAGES.filter((each) => agentOfRow(each) && !each.name.endsWith('(Ollama)')),
  ...withModel('opencode', 'Anthropic', 'anthropic/claude-sonnet-4-5'),
  ...withModel('opencode', 'Gemini', 'google/gemini-2.5-pro').map((each) => ({
    ...each,
    env: { GOOGLE_GENERATIVE_AI_API_KEY: 'dummy' },
  })),
  ...withModel('aider (Gemini)', 'OpenAI', 'gpt-4o'),
  ...withModel('Hermes (Anthropic)', 'Gemini', 'gemini-2.5-pro').map((each) => ({
    ...each,
    command: each.command.map((word) => (word === 'anthropic' ? 'gemini' : word)),
  })),
];
