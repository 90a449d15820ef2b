// Chooses the name of the agent of `flyball run`: that of its script, unless something has that of its interpreter.

import type { ChosenName, NamingSettings } from './former-name.ts';
import { commandName, scriptName } from './script-name.ts';

/** Never rejects for a file or a sidecar that cannot be read. */
export async function chooseAgentName(
  words: readonly string[],
  settings: NamingSettings,
  env: NodeJS.ProcessEnv,
): Promise<ChosenName> {
  const from = settings.agent ?? commandName(words[0] ?? '');
  const to = settings.agent ?? scriptName(words) ?? from;
  // No earlier version could join a team server.
  if (from === to || settings.join?.protocol === 'https:') return { kind: 'chosen', agent: to, note: '' };
  return (await import('./former-name.ts')).keepNameInUse({ from, to }, settings, env);
}
