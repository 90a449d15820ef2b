// Keeps Gemini CLI working under `flyball run`. It exits at once if it finds a base URL but no sign-in in its settings,
// although an API key alone works without a base URL. In that case it runs ungoverned, and the user gets a hint.

import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { clientOfWord, GEMINI_CLI } from '../../lib/agent-env/clients.ts';
import type { Terminal } from '../command/command.ts';
import { isOnPath, readText } from './client-command.ts';
import { programAt } from './started-program.ts';

/** Contains a `gemini` shim that removes the base URL when a shell or another program starts Gemini CLI. */
const SHIMS = fileURLToPath(new URL('../../bin/gemini-cli', import.meta.url));

const URL_VARIABLE = 'GOOGLE_GEMINI_BASE_URL';

/** Variables that select a sign-in method, and take precedence over the base URL. */
const CHOICES = ['GOOGLE_GENAI_USE_GCA', 'GOOGLE_GENAI_USE_VERTEXAI'] as const;

/** Adjusts the `governed` environment so that Gemini CLI can start. Project settings are read from `folder`. */
export function geminiEnvironment(
  words: readonly string[],
  { env, err }: Terminal,
  governed: NodeJS.ProcessEnv,
  folder = process.cwd(),
): NodeJS.ProcessEnv {
  if (env[URL_VARIABLE] || hasSignIn(env, folder)) return governed;
  if (clientOfWord(words[programAt(words) ?? -1] ?? '') === GEMINI_CLI) {
    err(`flyball run: Gemini CLI is not governed: ${GEMINI_CLI.lead}\n`);
    return { ...governed, [URL_VARIABLE]: undefined };
  }
  return isOnPath('gemini', env.PATH)
    ? { ...governed, PATH: `${SHIMS}${delimiter}${governed.PATH}` }
    : governed;
}

/** Whether a variable or the settings of Gemini CLI choose a sign-in method. */
export function hasSignIn(env: NodeJS.ProcessEnv, folder: string): boolean {
  const places = ['/etc/gemini-cli', join(env.HOME ?? '', '.gemini'), join(folder, '.gemini')];
  return (
    CHOICES.some((name) => env[name] === 'true') ||
    places.some((place) => namesSignIn(join(place, 'settings.json')))
  );
}

/** Uses a pattern, because the settings are JSON with comments. */
function namesSignIn(file: string): boolean {
  return /"selectedType"\s*:\s*"/.test(readText(file));
}
