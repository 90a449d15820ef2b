// Reports the gateways that a native agent's own settings name, if they are not captured. Nothing else would show those
// calls: the agent loads no hooks, and TLS hides their paths from the proxy. Claude Code and Copilot CLI name theirs in
// variables, which own-addresses.ts handles.

import { dirname, join, resolve } from 'node:path';
import { attempt } from '../../../core/common/attempt.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { findAgent, findOptions, fromProgram } from '../../capture/started-program.ts';
import { type ConfigFormat, readConfigValues } from '../../command/config-values.ts';
import { readText } from '../../command/local-files.ts';
import type { StartedCommand } from './client-setup.ts';
import { codexConfigFile, codexHome } from './codex-config.ts';

/** A string in an agent's settings, under its dotted path. `source` is a file, an option or a variable. */
type Setting = { readonly source: string; readonly key: string; readonly value: string };

type SettingsText = { readonly source: string; readonly text: string };

type GatewayReader = {
  readonly format: ConfigFormat;
  /** Returns the agent's settings. Later ones take precedence. */
  read(command: StartedCommand): readonly SettingsText[];
  /** Returns the base URLs that the agent may use. */
  select(settings: ReadonlyMap<string, Setting>, command: StartedCommand): readonly (Setting | undefined)[];
};

const MAX_WARNING_LENGTH = 1_024;

/** Codex knows the addresses of these providers, so its settings need not have a base URL. */
const CODEX_LOCAL_PROVIDERS = ['lmstudio', 'ollama'];

const codex: GatewayReader = {
  format: 'toml',
  read: ({ words, env }) => [
    ...readFiles([
      '/etc/codex/config.toml',
      codexConfigFile(env),
      ...findOptions(words, '-p', '--profile').map((name) => join(codexHome(env), `${name}.config.toml`)),
    ]),
    // The shim in bin/clients/ adds this override.
    ...[
      ...(env.FLYBALL_CODEX_URL ? [`openai_base_url=${env.FLYBALL_CODEX_URL}`] : []),
      ...findOptions(words, '-c', '--config'),
    ].map((text) => ({
      source: '--config',
      // Codex accepts a string without quotes.
      text: text.replace(
        /^([^=]+)=\s*([^\s"'{[].*|)$/s,
        (_, key, value) => `${key}=${JSON.stringify(value)}`,
      ),
    })),
    ...readFiles(['/etc/codex/managed_config.toml']),
  ],
  select: (settings, { words, env }) => {
    const localUrl = env.CODEX_OSS_BASE_URL || 'http://localhost';
    if (words.includes('--oss')) return [{ source: '--oss', key: 'CODEX_OSS_BASE_URL', value: localUrl }];
    // Older versions keep their profiles in the main file.
    const profile = findOptions(words, '-p', '--profile').at(-1) ?? settings.get('profile')?.value;
    const selected = settings.get(`profiles.${profile}.model_provider`) ?? settings.get('model_provider');
    if (selected === undefined || selected.value === 'openai') return [settings.get('openai_base_url')];
    const builtIn = CODEX_LOCAL_PROVIDERS.includes(selected.value)
      ? { ...selected, value: localUrl }
      : undefined;
    return [settings.get(`model_providers.${selected.value}.base_url`) ?? builtIn];
  },
};

const opencode: GatewayReader = {
  format: 'json',
  read: ({ env }) => {
    const filesIn = (folder: string): string[] =>
      ['json', 'jsonc'].map((type) => join(folder, `opencode.${type}`));
    const own = join(env.XDG_CONFIG_HOME || join(env.HOME ?? '', '.config'), 'opencode');
    const project = attempt(() => foldersDownTo(resolve())) ?? [];
    const folders = [
      ...project,
      ...[...project, env.HOME ?? ''].map((each) => join(each, '.opencode')),
      env.OPENCODE_CONFIG_DIR || [],
    ].flat();
    return [
      ...readFiles([
        join(own, 'config.json'),
        ...filesIn(own),
        env.OPENCODE_CONFIG ?? '',
        ...folders.flatMap(filesIn),
      ]),
      { source: 'OPENCODE_CONFIG_CONTENT', text: env.OPENCODE_CONFIG_CONTENT ?? '' },
    ];
  },
  select: (settings, { words, env }) => {
    // In its terminal UI, the user can switch to any provider.
    const only = words.includes('run')
      ? findOptions(words, '-m', '--model').at(-1)?.split('/')[0]
      : undefined;
    return [...settings.values()]
      .filter(
        ({ key }) => key.startsWith(only ? `provider.${only}.` : 'provider.') && isOpencodeUrl(key, settings),
      )
      .map((each) => ({
        ...each,
        value: each.value.replaceAll(/\{env:(\w+)\}/g, (_, name) => env[name] ?? ''),
      }));
  },
};

/** A provider's `baseURL` takes precedence over its own `api`, and over that of each of its models. */
function isOpencodeUrl(key: string, settings: ReadonlyMap<string, Setting>): boolean {
  const provider = /^(provider\.[^.]+)(?:\.models\..+\.provider)?\.api$/.exec(key)?.[1];
  return provider ? !settings.has(`${provider}.options.baseURL`) : key.endsWith('.options.baseURL');
}

const cline: GatewayReader = {
  format: 'json',
  read: ({ words, env }) => {
    const home = findOptions(words, '--config').at(-1) || env.CLINE_DIR || join(env.HOME ?? '', '.cline');
    const data = findOptions(words, '--data-dir').at(-1) || env.CLINE_DATA_DIR || join(home, 'data');
    return readFiles([env.CLINE_PROVIDER_SETTINGS_PATH || join(data, 'settings/providers.json')]);
  },
  select: (settings, { words }) => {
    const provider = findOptions(words, '-P', '--provider').at(-1) ?? settings.get('lastUsedProvider')?.value;
    return [settings.get(`providers.${provider}.settings.baseUrl`)];
  },
};

/** By the first of the agent's `commands`. */
const READERS: Readonly<Record<string, GatewayReader>> = { cline, codex, opencode };

/** Returns a warning for each base URL in the agent's settings that is neither captured nor the sidecar's. */
export function describeGateways(
  { words, env }: StartedCommand,
  isCaptured: (url: URL) => boolean,
): readonly string[] {
  const reader = READERS[findAgent(words)?.commands[0] ?? ''];
  if (reader === undefined) return [];
  const command = { words: fromProgram(words), env };
  const parsed = reader
    .read(command)
    // Few files have these keys, so most runs start without loading a parser.
    .filter(({ text }) => /base_?url|model_provider|"api"/i.test(text))
    .map((each) => ({ source: each.source, settings: attempt(() => parseSettings(each, reader.format)) }));
  const byKey = new Map(
    parsed.flatMap(({ settings = [] }) => settings.map((each) => [each.key, each] as const)),
  );
  const isGoverned = (url: URL | null): boolean =>
    url !== null && (isCaptured(url) || url.origin === URL.parse(env.FLYBALL_URL ?? '')?.origin);
  return [
    ...parsed.flatMap(({ source, settings }) =>
      settings ? [] : `failed to parse ${source}, so a gateway in it may not be governed`,
    ),
    ...reader
      .select(byKey, command)
      .flatMap((each) => (!each?.value || isGoverned(URL.parse(each.value)) ? [] : describeGateway(each))),
  ].map((warning) => toPrintable(warning, MAX_WARNING_LENGTH));
}

/** A URL may contain a secret, so only its host is shown. */
function describeGateway({ source, key, value }: Setting): string {
  return `calls to ${URL.parse(value)?.host || 'a gateway'} are not governed, because ${source} selects it (${key}): see docs/guides/agents-and-providers.md#a-gateway-in-an-agents-settings`;
}

function parseSettings({ source, text }: SettingsText, format: ConfigFormat): readonly Setting[] {
  return readConfigValues(text, format).flatMap(({ path, text: value }) =>
    value === undefined ? [] : { source, key: path.join('.'), value },
  );
}

function readFiles(paths: readonly string[]): readonly SettingsText[] {
  return paths.map((source) => ({ source, text: readText(source) }));
}

function foldersDownTo(folder: string): readonly string[] {
  return dirname(folder) === folder ? [folder] : [...foldersDownTo(dirname(folder)), folder];
}
