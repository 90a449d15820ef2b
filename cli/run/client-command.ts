// Redirects Codex to the sidecar. Codex takes its base URL from its own configuration, so variables are not enough. No
// file of the user is changed, and the calls still go to the same upstream.

import { spawnSync } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { addressOf, baseUrls } from '../../lib/agent-env/base-urls.ts';
import { CODEX, clientOfWord } from '../../lib/agent-env/clients.ts';
import { parseUpstreamUrl } from '../../lib/runtime/name-parsers.ts';
import { readTextFileSync } from '../../lib/runtime/text-file.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import type { Terminal } from '../command/command.ts';
import { ownUpstreams } from '../serve/environment.ts';
import { programAt, withOptions } from './started-program.ts';

/** Contains a `codex` shim that redirects the real Codex when a shell or another program starts it. */
const SHIMS = fileURLToPath(new URL('../../bin/clients', import.meta.url));

const OPENAI = 'openai';
/** The sidecar's address for the upstream of Codex, used if that differs from the OpenAI upstream of other programs. */
const OWN_ADDRESS = addressOf(OPENAI, 1);

/** What a command is started with. */
export type StartedCommand = { readonly words: readonly string[]; readonly env: NodeJS.ProcessEnv };

/** How to redirect Codex if the command starts it. */
export type ClientRedirect = {
  /** The settings that the sidecar needs for it. */
  readonly settings: Pick<SidecarSettings, 'upstreams'>;
  /**
   * Rewrites the command to use the sidecar at `base` (FLYBALL_URL). `env` must already be the governed environment.
   */
  redirect(command: StartedCommand, base: string): StartedCommand;
};

/** Plans the redirect for this command. `isShared`: the sidecar is joined, so its upstreams cannot be changed. */
export function redirectClients(
  words: readonly string[],
  terminal: Terminal,
  { upstreams, isShared }: Pick<SidecarSettings, 'upstreams'> & { readonly isShared: boolean },
): ClientRedirect {
  const { env } = terminal;
  const none: ClientRedirect = { settings: { upstreams }, redirect: (command) => command };
  const at = codexWordOf(words);
  const isInstalled = isOnPath('codex', env.PATH);
  const own = at === undefined && !isInstalled ? undefined : codexUrl(env);
  const usual = upstreams?.get(OPENAI) ?? usualUrl(env);
  if (own === undefined || usual === undefined) return none;
  const isUsual = upstreams?.has(OPENAI) === true || sameUrl(own, usual);
  if (!isUsual && isShared) return none;
  const address = isUsual ? OPENAI : OWN_ADDRESS;
  return {
    settings: { upstreams: isUsual ? upstreams : new Map([...(upstreams ?? []), [OWN_ADDRESS, own]]) },
    redirect: (command, base) => {
      const { OPENAI_BASE_URL: url = '' } = baseUrls(PROVIDERS, base, { [OPENAI]: address });
      return {
        words: at === undefined ? words : withAddress(command, { at, url, terminal }),
        env: isInstalled
          ? { ...command.env, FLYBALL_CODEX_URL: url, PATH: `${SHIMS}${delimiter}${command.env.PATH}` }
          : command.env,
      };
    },
  };
}

/**
 * The position of Codex in a command that names it by path or package. Undefined for plain `codex`, which the shim
 * handles.
 */
function codexWordOf(words: readonly string[]): number | undefined {
  if (words[0] === 'codex') return undefined;
  const at = programAt(words);
  return at !== undefined && clientOfWord(words[at] ?? '') === CODEX ? at : undefined;
}

const CHATGPT =
  'flyball: Codex is signed in with ChatGPT: its calls are not governed; sign in with an API key for that\n';

function withAddress(
  { words, env }: StartedCommand,
  { at, url, terminal }: { readonly at: number; readonly url: string; readonly terminal: Terminal },
): readonly string[] {
  if (words.some((word) => word.includes(`${CODEX.key}=`))) return words;
  if (isChatGpt(at === 0 ? words[0] : 'codex', env)) {
    terminal.err(CHATGPT);
    return words;
  }
  return withOptions(words, at, ['-c', `${CODEX.key}="${url}"`]);
}

/** Timeout of `codex login status`. The call blocks this process. */
const STATUS_MS = 5_000;

/**
 * Whether Codex is signed in with a ChatGPT account. Such calls go to a separate service, and the API rejects them.
 * Runs `program` if the files of Codex do not show the sign-in.
 */
function isChatGpt(program = '', env: NodeJS.ProcessEnv): boolean {
  if (env.CODEX_API_KEY) return false;
  const kept = readText(join(codexHome(env), 'auth.json'));
  if (kept !== '') return isChatGptSignIn(kept);
  const options = { env, encoding: 'utf8', timeout: STATUS_MS, killSignal: 'SIGKILL' } as const;
  const { stdout, stderr } = spawnSync(program, ['login', 'status'], options);
  return `${stdout}${stderr}`.includes('ChatGPT');
}

/** Whether the text of Codex's `auth.json` is of a ChatGPT account. */
export function isChatGptSignIn(auth: string): boolean {
  // Earlier versions write no `auth_mode`. They prefer an API key to an account.
  return /"auth_mode"\s*:\s*"chatgpt/.test(auth) || !/"(auth_mode|OPENAI_API_KEY)"\s*:\s*"/.test(auth);
}

/** The base URL in the user's Codex configuration, or the default; undefined if it is not valid. */
function codexUrl(env: NodeJS.ProcessEnv): URL | undefined {
  const [top = ''] = readText(join(codexHome(env), 'config.toml')).split(/^\s*\[/m);
  const text = /^\s*openai_base_url\s*=\s*(["'])(.*?)\1/m.exec(top)?.[2];
  if (text === undefined) return defaultUrl();
  const parsed = parseUpstreamUrl(text);
  return parsed.kind === 'valid' ? parsed.url : undefined;
}

/** The folder of the user's Codex configuration. */
export function codexHome(env: NodeJS.ProcessEnv): string {
  return env.CODEX_HOME || join(env.HOME || homedir(), '.codex');
}

function usualUrl(env: NodeJS.ProcessEnv): URL | undefined {
  const own = ownUpstreams(env);
  return own.kind === 'invalid' ? undefined : (own.urls.get(OPENAI) ?? defaultUrl());
}

function defaultUrl(): URL | undefined {
  return PROVIDERS.find(({ name }) => name === OPENAI)?.url;
}

function sameUrl(a: URL, b: URL): boolean {
  return a.href.replace(/\/+$/, '') === b.href.replace(/\/+$/, '');
}

/** The text of a file; '' if it cannot be read. */
export function readText(file: string): string {
  try {
    return readTextFileSync(file);
  } catch {
    return ''; // Most users have none.
  }
}

/** Whether a program of this name is found in `path`, a list like PATH. */
export function isOnPath(program: string, path = ''): boolean {
  return path.split(delimiter).some((folder) => {
    try {
      accessSync(join(folder, program), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}
