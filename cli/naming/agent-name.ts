// Chooses the agent name for `flyball run`: the script name, unless the interpreter name is already in use.

import type { ChosenName, NamingSettings } from './former-name.ts';
import { commandName, scriptName } from './script-name.ts';

/** Chooses the agent name. An unreadable file or unreachable sidecar does not cause a rejection. */
export async function chooseAgentName(
  words: readonly string[],
  settings: NamingSettings,
  env: NodeJS.ProcessEnv,
): Promise<ChosenName> {
  const from = settings.agent ?? commandName(words[0] ?? '');
  const to = settings.agent ?? scriptName(words) ?? from;
  // Skip the check for a team server: the versions that used the old name could not join one.
  if (from === to || settings.join?.protocol === 'https:') return { kind: 'chosen', agent: to, note: '' };
  return (await import('./former-name.ts')).keepNameInUse({ from, to }, settings, env);
}
