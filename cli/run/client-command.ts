// A governed command that variables alone do not lead to the sidecar: Codex, whose address stands in its own configuration. No file of
// the user's is changed, and its calls go on to where they went before.

import { spawnSync } from 'node:child_process';
import { accessSync, constants, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseUpstreamUrl } from '../../runtime/name-parsers.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import { addressOf, baseUrls } from '../../wire/base-urls.ts';
import { CODEX, clientOfWord } from '../../wire/clients.ts';
import type { Terminal } from '../command/command.ts';
import { ownUpstreams } from '../serve/environment.ts';
import { programAt, withOptions } from './started-program.ts';

/** Holds a `codex` that leads the real one, for shells and programs that start it. */
const SHIMS = fileURLToPath(new URL('../../bin/clients', import.meta.url));

const OPENAI = 'openai';
/** Under this address the sidecar knows where Codex went, where other programs of the command go elsewhere. */
const OWN_ADDRESS = addressOf(OPENAI, 1);

/** What a command is started with. */
export type StartedCommand = { readonly words: readonly string[]; readonly env: NodeJS.ProcessEnv };

/** How Codex is led, as far as the command may start it. */
export type ClientLead = {
  /** What the sidecar must know for it. */
  readonly settings: Pick<SidecarSettings, 'upstreams'>;
  /** The command, led to the sidecar by this FLYBALL_URL; `env` is governed already. */
  lead(command: StartedCommand, base: string): StartedCommand;
};

/** `isShared`: the sidecar is not ours to set up. */
export function leadClients(
  words: readonly string[],
  terminal: Terminal,
  { upstreams, isShared }: Pick<SidecarSettings, 'upstreams'> & { readonly isShared: boolean },
): ClientLead {
  const { env } = terminal;
  const none: ClientLead = { settings: { upstreams }, lead: (command) => command };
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
    lead: (command, base) => {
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

/** Where Codex stands in a command that names it by path or package; undefined for `codex` itself, which is found in PATH. */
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

/** Longer than Codex takes to say how it is signed in, in milliseconds. Nothing else goes on here meanwhile. */
const STATUS_MS = 5_000;

/**
 * Calls of a ChatGPT account go to a service that takes no others, and the API takes none of them. `program` is asked where the files
 * of Codex do not say it.
 */
function isChatGpt(program = '', env: NodeJS.ProcessEnv): boolean {
  if (env.CODEX_API_KEY) return false;
  const kept = readText(join(codexHome(env), 'auth.json'));
  // Earlier versions write no mode: there a key counts before an account.
  if (kept !== '')
    return /"auth_mode"\s*:\s*"chatgpt/.test(kept) || !/"(auth_mode|OPENAI_API_KEY)"\s*:\s*"/.test(kept);
  const options = { env, encoding: 'utf8', timeout: STATUS_MS, killSignal: 'SIGKILL' } as const;
  const { stdout, stderr } = spawnSync(program, ['login', 'status'], options);
  return `${stdout}${stderr}`.includes('ChatGPT');
}

/** Where Codex sends its calls by the user's configuration; undefined where that cannot be read. */
function codexUrl(env: NodeJS.ProcessEnv): URL | undefined {
  const [top = ''] = readText(join(codexHome(env), 'config.toml')).split(/^\s*\[/m);
  const text = /^\s*openai_base_url\s*=\s*(["'])(.*?)\1/m.exec(top)?.[2];
  if (text === undefined) return defaultUrl();
  const parsed = parseUpstreamUrl(text);
  return parsed.kind === 'valid' ? parsed.url : undefined;
}

function codexHome(env: NodeJS.ProcessEnv): string {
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

/** The text of a file; '' where it cannot be read. */
export function readText(file: string): string {
  try {
    return readFileSync(file, 'utf8');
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
