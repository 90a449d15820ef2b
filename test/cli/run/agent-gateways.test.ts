import { expect, it } from 'vitest';
import { describeGateways } from '../../../cli/run/clients/agent-gateways.ts';
import { folderOf } from '../../temporary-folder.ts';

const URL_TEXT = 'http://router.test/SECRET';
const PROVIDER = `[model_providers.own]\nbase_url = "${URL_TEXT}"`;
const SELECTED = `model_provider = "own"\n${PROVIDER}`;
const opencode = (url = URL_TEXT) => `// JSONC\n{"provider": {"own": {"options": {"baseURL": "${url}"}}}}`;
const withProvider = (own: object) => ({
  '.config/opencode/opencode.json': JSON.stringify({ provider: { own } }),
});
const cline = JSON.stringify({
  lastUsedProvider: 'own',
  providers: { own: { settings: { baseUrl: URL_TEXT } } },
});

/** In the line and in the variables, `~` is the home folder. */
function warningsOf(line: string, files: Record<string, string>, variables = {}): readonly string[] {
  const { path } = folderOf(files);
  const env = { HOME: '~', FLYBALL_URL: 'http://127.0.0.1:1/@a', ...variables };
  const command = JSON.parse(JSON.stringify({ words: line.split(' '), env }).replaceAll('~', path));
  return describeGateways(command, ({ host }) => host === 'captured.test');
}

it.each<[string, Record<string, string>, object?]>([
  ['codex', { '.codex/config.toml': SELECTED }],
  ['codex -c model_provider=own', { '.codex/config.toml': PROVIDER }],
  ['npx @openai/codex exec -p work', { '.codex/work.config.toml': SELECTED }],
  ['codex --profile=old', { '.codex/config.toml': `profiles.old.model_provider = "own"\n${PROVIDER}` }],
  [`codex --config openai_base_url=${URL_TEXT}`, {}],
  [`codex -cmodel_provider="a" -c model_providers.a={base_url="${URL_TEXT}"}`, {}],
  ['codex --oss', {}, { CODEX_OSS_BASE_URL: URL_TEXT }],
  ['codex -c model_provider=lmstudio', {}, { CODEX_OSS_BASE_URL: URL_TEXT }],
  ['codex', { '.codex/config.toml': 'model_provider = "ollama"' }, { CODEX_OSS_BASE_URL: URL_TEXT }],
  ['opencode', withProvider({ api: URL_TEXT })],
  ['opencode', withProvider({ models: { 'a-1.5': { provider: { api: URL_TEXT } } } })],
  ['opencode', { '.config/opencode/opencode.jsonc': opencode() }],
  [
    'opencode run -m own/a',
    { 'a.json': opencode('{env:AT}') },
    { OPENCODE_CONFIG: '~/a.json', AT: URL_TEXT },
  ],
  ['opencode', {}, { OPENCODE_CONFIG_CONTENT: opencode() }],
  ['cline', { '.cline/data/settings/providers.json': cline }],
  ['cline --data-dir ~/data', { 'data/settings/providers.json': cline }],
])('reports only the host of a gateway that is not captured: %s %j', (line, files, env = {}) => {
  const warnings = warningsOf(line, files, env);
  expect(warnings).toEqual([expect.stringContaining('router.test')]);
  expect(warnings.join()).not.toContain('SECRET');
});

it.each<[string, Record<string, string>]>([
  ['codex', { '.codex/config.toml': PROVIDER }],
  ['codex -c model_provider=openai', { '.codex/config.toml': SELECTED }],
  ['codex -c openai_base_url=https://captured.test', {}],
  ['opencode', { '.config/opencode/opencode.json': opencode('{env:FLYBALL_URL}/upstream/a') }],
  ['opencode run -m openai/a', { '.config/opencode/opencode.json': opencode() }],
  ['opencode', withProvider({ api: URL_TEXT, options: { baseURL: 'https://captured.test' } })],
  ['cline -P anthropic', { '.cline/data/settings/providers.json': cline }],
  ['claude', { '.codex/config.toml': SELECTED }],
])('does not report a gateway that is unused or governed: %s %j', (line, files) => {
  expect(warningsOf(line, files)).toEqual([]);
});

it('reports settings that it cannot parse', () => {
  const files = { '.config/opencode/opencode.json': `${opencode()}}` };
  expect(warningsOf('opencode', files)).toEqual([expect.stringContaining('failed to parse')]);
});
