// Which sidecars take the calls of other accounts. test/cli/accounts/ sends such calls.

import { afterEach, expect, it, vi } from 'vitest';
import { HOOK_FOLDER_PREFIX } from '../../../lib/agent-env/capture-variables.ts';
import { OWNER_ONLY } from '../../../lib/runtime/sockets/local-peer.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { toPortAccess } from '../../../sidecar/start/allowed-accounts.ts';
import { openUpstreams } from '../../../sidecar/upstream/upstream-table.ts';
import { SILENT } from '../../silent-log.ts';
import { defaultSettings } from '../defaults.ts';

afterEach(() => vi.unstubAllEnvs());

async function callersOf(name: string, url: string, env: Record<string, string> = {}) {
  for (const variable of ['HTTP_PROXY', 'HTTPS_PROXY', 'ALL_PROXY', 'NODE_OPTIONS', 'SSL_CERT_FILE'])
    for (const each of [variable, variable.toLowerCase()]) vi.stubEnv(each, env[each]);
  const settings = { ...defaultSettings(), upstreams: new Map([[name, new URL(url)]]) };
  const table = openUpstreams(settings, PROVIDERS, new Map(), SILENT);
  await table.close();
  return toPortAccess(settings, {}, [...table.upstreams.values()]).callers;
}

it.each([
  ['a local model server', 'openai', 'http://127.0.0.1:11434/v1', {}],
  ['a remote API with a path', 'openai', 'https://api.groq.com/openai/v1', {}],
  ['a local tool server', 'mail', 'http://localhost:9000/mcp', {}],
  ['a remote proxy', 'mail', 'https://mail.test', { HTTPS_PROXY: 'http://proxy.test:3128' }],
])('a sidecar in front of %s takes the calls of every account', async (_, name, url, env) => {
  expect(await callersOf(name, url, env)).toBe('any');
});

it.each([
  ['an unregistered sidecar', 'openai', 'http://127.0.0.1:15580/openai/v1', {}],
  ["a gateway's relay", 'anthropic', 'http://127.0.0.1:40123/run/run-1/@claude/anthropic', {}],
  ["a sidecar's named upstream", 'openai', 'http://localhost:15580/upstream/azure', {}],
  ["an agent's URL", 'openai', 'http://[::1]:15580/@claude', {}],
  ['a local proxy', 'mail', 'https://mail.test', { HTTP_PROXY: '127.0.0.1:15580' }],
  ['a capturing run', 'mail', 'https://mail.test', { SSL_CERT_FILE: `/tmp/${HOOK_FOLDER_PREFIX}1/ca.pem` }],
  ['a tool with a passphrase in its URL', 'mail', 'https://mail.test/hooks/correct-horse-staple', {}],
])("a sidecar in front of %s takes only the owner's calls", async (_, name, url, env) => {
  expect(await callersOf(name, url, env)).toBe(OWNER_ONLY);
});
