// Keeps Gemini CLI working under `flyball run`. Gemini CLI exits immediately if a base URL is set but its settings
// select no sign-in method. Without a base URL, an API key alone is enough. So in that case Flyball sets no base URL,
// and relies on capture to govern the calls.

import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { GEMINI_CLI } from '../../../lib/agent-env/clients.ts';
import { findAgent } from '../../capture/started-program.ts';
import { findExecutable, readText } from '../../command/local-files.ts';
import type { ClientSetup } from './client-setup.ts';

/**
 * The folder that contains the `gemini` shim. The shim removes the base URL when a shell or another program starts
 * Gemini CLI.
 */
// The path is relative to the bundle, dist/bundle/.
const SHIMS = fileURLToPath(new URL('../../bin/gemini-cli', import.meta.url));

const URL_VARIABLE = 'GOOGLE_GEMINI_BASE_URL';

/** Variables that select a sign-in method, and take precedence over the base URL. */
const CHOICES = ['GOOGLE_GENAI_USE_GCA', 'GOOGLE_GENAI_USE_VERTEXAI'] as const;

/** Removes the base URL that Flyball has set. This affects only Gemini CLI. */
export const geminiCli: ClientSetup = ({ terminal: { env: own, err }, isCaptured }) => ({
  apply: ({ words, env }) => {
    if (own[URL_VARIABLE] || !env[URL_VARIABLE] || hasSignIn(own, process.cwd())) return { words, env };
    if (findAgent(words) === GEMINI_CLI) {
      // Gemini CLI runs on Node, so the hooks capture the calls that it makes with an API key.
      if (!isCaptured || !own.GEMINI_API_KEY)
        err(`flyball run: Gemini CLI is not governed: ${GEMINI_CLI.lead}\n`);
      return { words, env: { ...env, [URL_VARIABLE]: undefined } };
    }
    return {
      words,
      env: findExecutable('gemini', own.PATH) ? { ...env, PATH: `${SHIMS}${delimiter}${env.PATH}` } : env,
    };
  },
});

/** Whether a variable or the settings of Gemini CLI choose a sign-in method. */
export function hasSignIn(env: NodeJS.ProcessEnv, folder: string): boolean {
  const places = ['/etc/gemini-cli', join(env.HOME ?? '', '.gemini'), join(folder, '.gemini')];
  return (
    CHOICES.some((name) => env[name] === 'true') ||
    places.some((place) => namesSignIn(join(place, 'settings.json')))
  );
}

/**
 * Whether the settings file selects a sign-in method. Uses a regular expression, because the file is JSON with
 * comments.
 */
function namesSignIn(file: string): boolean {
  return /"selectedType"\s*:\s*"/.test(readText(file));
}
