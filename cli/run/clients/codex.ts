// Redirects Codex to the sidecar. Codex takes its base URL from its own configuration, so variables are not enough. No
// user files are changed, and the calls still go to the same upstream. The shim also turns off its background server.

import { spawnSync } from 'node:child_process';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { addressOf, baseUrls } from '../../../lib/agent-env/base-urls.ts';
import { CODEX, clientOfWord } from '../../../lib/agent-env/clients.ts';
import { parseUpstreamUrl } from '../../../lib/runtime/name-parsers.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { programAt, withOptions } from '../../capture/started-program.ts';
import type { Terminal } from '../../command/command.ts';
import { findExecutable, readText } from '../../command/local-files.ts';
import { ownUpstreams } from '../../local-sidecar/environment.ts';
import type { ClientSetup, StartedCommand } from './client-setup.ts';
import { codexConfigFile, codexHome, findCodexSettings } from './codex-config.ts';

/** The folder that contains the `codex` shim, which adds arguments whenever Codex is started by name. */
// The path is relative to the bundle, dist/bundle/.
const SHIMS = fileURLToPath(new URL('../../bin/clients', import.meta.url));

const OPENAI = 'openai';
/**
 * A second OpenAI address on the sidecar. Codex uses it when its upstream differs from the OpenAI upstream that other
 * programs use.
 */
const OWN_ADDRESS = addressOf(OPENAI, 1);

/** Points Codex at the sidecar, unless the run leaves Codex's base URL unchanged. */
export const codex: ClientSetup = ({ words, terminal, upstreams, isJoined }) => {
  const { env } = terminal;
  const at = codexWordOf(words);
  const isInstalled = findExecutable('codex', env.PATH) !== undefined;
  const withShim = (command: StartedCommand, variables: NodeJS.ProcessEnv = {}): StartedCommand =>
    isInstalled
      ? { ...command, env: { ...command.env, ...variables, PATH: `${SHIMS}${delimiter}${command.env.PATH}` } }
      : command;
  const none: ReturnType<ClientSetup> = { apply: (command) => withShim(command) };
  const own = at === undefined && !isInstalled ? undefined : codexUrl(terminal);
  const usual = upstreams?.get(OPENAI) ?? usualUrl(env);
  if (own === undefined || usual === undefined) return none;
  const isNamed = upstreams?.has(OPENAI) === true;
  const isUsual = isNamed || sameUrl(own, usual);
  if (!isUsual && isJoined) return none;
  const address = isUsual ? OPENAI : OWN_ADDRESS;
  return {
    upstreams: isUsual ? upstreams : new Map([...(upstreams ?? []), [OWN_ADDRESS, own]]),
    apply: (command, { url: base, capture, keeps }) => {
      if (!isNamed && keeps(own)) return withShim(command);
      const { OPENAI_BASE_URL: url = '' } = baseUrls(PROVIDERS, base, { [OPENAI]: address });
      const warning = capture === 'all' ? '' : CHATGPT;
      const warn = () => terminal.err(warning);
      return withShim(
        { ...command, words: at === undefined ? words : withAddress(command, { at, url, warn }) },
        { FLYBALL_CODEX_URL: url, FLYBALL_CODEX_WARNING: warning },
      );
    },
  };
};

/** Turns off the feature with which Codex on macOS prefers System Settings to HTTPS_PROXY, and so bypasses capture. */
export const codexProxy: ClientSetup = ({ terminal }) => ({
  apply: (command, { capture }) => {
    const settings = capture === 'all' ? findCodexSettings(terminal.env, 'respect_system_proxy') : [];
    if (settings?.every(({ value }) => value !== 'true')) return command;
    const override = 'features.respect_system_proxy=false';
    const at = codexWordOf(command.words);
    return {
      words: at === undefined ? command.words : withOptions(command.words, at, ['-c', override]),
      env: { ...command.env, FLYBALL_CODEX_OVERRIDE: override },
    };
  },
});

/**
 * Returns the index of Codex in the command line, if it is given as a path or a package name. Returns undefined for
 * plain `codex`, because the shim handles that case.
 */
function codexWordOf(words: readonly string[]): number | undefined {
  if (words[0] === 'codex') return undefined;
  const at = programAt(words);
  return at !== undefined && clientOfWord(words[at] ?? '') === CODEX ? at : undefined;
}

const CHATGPT =
  'flyball: Codex is signed in with ChatGPT: its calls are not governed without --capture all\n';

function withAddress(
  { words, env }: StartedCommand,
  { at, url, warn }: { readonly at: number; readonly url: string; warn(): void },
): readonly string[] {
  if (words.some((word) => word.includes(`${CODEX.key}=`))) return words;
  if (isChatGpt(at === 0 ? words[0] : 'codex', env)) {
    warn();
    return words;
  }
  return withOptions(words, at, ['-c', `${CODEX.key}="${url}"`]);
}

/** Timeout of `codex login status`. The call blocks this process. */
const STATUS_MS = 5_000;

/**
 * Whether Codex is signed in with a ChatGPT account. Calls from such an account go to a separate service, and the
 * OpenAI API rejects them. If Codex's files do not show how it is signed in, this runs `program` to find out.
 */
function isChatGpt(program = '', env: NodeJS.ProcessEnv): boolean {
  if (env.CODEX_API_KEY) return false;
  const kept = readText(join(codexHome(env), 'auth.json'));
  if (kept !== '') return isChatGptSignIn(kept);
  const options = { env, encoding: 'utf8', timeout: STATUS_MS, killSignal: 'SIGKILL' } as const;
  const { stdout, stderr } = spawnSync(program, ['login', 'status'], options);
  return `${stdout}${stderr}`.includes('ChatGPT');
}

/** Whether the contents of Codex's `auth.json` indicate a ChatGPT account. */
function isChatGptSignIn(auth: string): boolean {
  // Earlier Codex versions do not write `auth_mode`. They use an API key if there is one, and the account otherwise.
  return /"auth_mode"\s*:\s*"chatgpt/.test(auth) || !/"(auth_mode|OPENAI_API_KEY)"\s*:\s*"/.test(auth);
}

/** The base URL in the user's Codex configuration, or the default; undefined if it is not valid. */
function codexUrl(terminal: Terminal): URL | undefined {
  const settings = findCodexSettings(terminal.env, 'openai_base_url');
  if (settings === undefined) {
    terminal.err(
      `flyball: warning: failed to parse ${codexConfigFile(terminal.env)}, so Codex keeps its base URL: check the file's TOML syntax\n`,
    );
    return undefined;
  }
  const text = settings.find(({ isTopLevel }) => isTopLevel)?.value;
  if (text === undefined) return defaultUrl();
  const parsed = parseUpstreamUrl(text);
  return parsed.kind === 'valid' ? parsed.url : undefined;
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
