// Gemini CLI ends at once where it finds a base URL and no sign-in in its settings, and a key alone was enough before. There it runs as
// before, and its user is told how to have it governed.

import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { clientOfWord, GEMINI_CLI } from '../../wire/clients.ts';
import { isOnPath, readText } from './client-command.ts';
import type { Terminal } from '../command/command.ts';
import { programAt } from './started-program.ts';

/** Holds a `gemini` that starts the real one without a base URL, for shells and programs that start it. */
const SHIMS = fileURLToPath(new URL('../../bin/gemini-cli', import.meta.url));

const URL_VARIABLE = 'GOOGLE_GEMINI_BASE_URL';

/** Variables that choose a sign-in before the base URL does. */
const CHOICES = ['GOOGLE_GENAI_USE_GCA', 'GOOGLE_GENAI_USE_VERTEXAI'] as const;

/** The environment for a command, `governed` already, in which Gemini CLI runs. Its settings are looked for from `folder`. */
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

function hasSignIn(env: NodeJS.ProcessEnv, folder: string): boolean {
  const places = ['/etc/gemini-cli', join(env.HOME ?? '', '.gemini'), join(folder, '.gemini')];
  return (
    CHOICES.some((name) => env[name] === 'true') ||
    places.some((place) => namesSignIn(join(place, 'settings.json')))
  );
}

/** They are JSON with comments. */
function namesSignIn(file: string): boolean {
  return /"selectedType"\s*:\s*"/.test(readText(file));
}
