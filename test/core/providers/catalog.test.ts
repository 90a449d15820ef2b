// The generated provider table: its rows are valid, and it has not drifted from its sources.

import { waitForUpdate } from '@pydantic/genai-prices';
import { expect, it } from 'vitest';
import { builtInSites } from '../../../core/providers/built-in.ts';
import { CATALOG, splitUrl } from '../../../core/providers/catalog.ts';
import { GovernedHosts, providerAtHost } from '../../../core/providers/hosts.ts';
import { BUILT_IN_NAMES, GOVERNED_CATALOG, isProviderVariable } from '../../../core/providers/names.ts';
import { NAME } from '../../../lib/runtime/name-parsers.ts';
import { BUILT_IN_PROVIDERS } from '../../../sidecar/protocol/providers.ts';

const FIXED = new GovernedHosts({});
const ACCOUNTS = { DATABRICKS_HOST: 'https://dbc-1.cloud.databricks.com/?o=2' };

it('gives each provider a unique name that cannot be mistaken for a sidecar route', () => {
  const names = [...BUILT_IN_NAMES, ...CATALOG.map(({ name }) => name)];
  expect(new Set(names).size).toBe(names.length);
  expect(names.filter((name) => !NAME.test(name) || /^(?:v\d+|run|upstream)$|[.A-Z]/.test(name))).toEqual([]);
});

it('lists exactly the providers that have an implementation, with the default host of each', () => {
  expect(BUILT_IN_NAMES.toSorted()).toEqual(BUILT_IN_PROVIDERS.map(({ name }) => name).toSorted());
  const defaults = BUILT_IN_PROVIDERS.flatMap(({ url }) => (url?.protocol === 'https:' ? url.hostname : []));
  expect(defaults.filter((host) => !FIXED.names.includes(host))).toEqual([]);
  expect(BUILT_IN_NAMES).toEqual(
    expect.arrayContaining(builtInSites().flatMap(({ apis }) => apis.map(([name]) => name))),
  );
});

it("intercepts only individual public hosts, never an entire domain or a built-in provider's host", () => {
  const hosts = GOVERNED_CATALOG.filter(({ hostVariables }) => !hostVariables).flatMap(({ urls }) =>
    urls.map((url) => splitUrl(url).host),
  );
  expect(hosts.filter((host) => !/^(?:[a-z\d-]+\.)+[a-z]{2,}$/.test(host))).toEqual([]);
  expect(hosts.filter((host) => FIXED.find(host)?.kind !== 'catalog')).toEqual([]);
});

it('has an entry for every API in genai-prices', async () => {
  const urls = [
    ...builtInSites().flatMap(({ hosts }) => hosts),
    ...CATALOG.flatMap(({ urls: own }) => own),
  ].map(
    (url) =>
      `https://${url.replace(/\$\{DATABRICKS_HOST\}/, 'a.cloud.databricks.com').replaceAll('*', 'a')}/`,
  );
  const providers = (await waitForUpdate()) ?? [];
  expect(providers.length).toBeGreaterThan(40);
  const missing = providers.filter(
    ({ api_pattern }) => !urls.some((url) => new RegExp(api_pattern).test(url)),
  );
  expect(missing.map(({ id }) => id)).toEqual([]);
});

it('intercepts a workspace host only if the environment configures that account', () => {
  const added = (env: Record<string, string>) =>
    [...new Set(new GovernedHosts(env).names)].filter((host) => !FIXED.names.includes(host));
  expect(added(ACCOUNTS)).toEqual(['dbc-1.cloud.databricks.com']);
  expect(added({ SNOWFLAKE_ACCOUNT: 'Acme-1' })).toEqual([]);
  expect(added({ SNOWFLAKE_ACCOUNT: 'Acme-1', SNOWFLAKE_CORTEX_PAT: 'x' })).toEqual([
    'acme-1.snowflakecomputing.com',
  ]);
  for (const value of [
    '*.cloud.databricks.com',
    '10.0.0.1',
    'localhost',
    'http://a.test',
    'a.test:8443',
    'u:p@a.test',
  ])
    expect(added({ DATABRICKS_HOST: value })).toEqual([]);
});

it.each([
  ['api.deepseek.com', { name: 'deepseek', isGoverned: true }],
  ['api.z.ai', { name: 'zai', isGoverned: true }],
  ['router.huggingface.co', { name: 'huggingface', isGoverned: true }],
  ['bedrock-runtime.xx-new-9.amazonaws.com', { name: 'bedrock', isGoverned: true }],
  ['api.elevenlabs.io', { name: 'elevenlabs', isGoverned: false }],
  ['us-south.ml.cloud.ibm.com', { name: 'watsonx', isGoverned: false }],
])('recognizes the provider at %s', (host, expected) => {
  expect(providerAtHost(host)).toMatchObject(expected);
});

it.each([
  'api.cloudflare.com',
  'huggingface.co',
  'api.deepseek.com.evil.test',
  'deepseek.com',
  'storage.googleapis.com',
])('does not treat a connection to %s as a model call', (host) => {
  expect(providerAtHost(host)).toBeUndefined();
});

it("recognizes a provider's key, but not a credential that other services also accept", () => {
  expect(['DEEPSEEK_API_KEY', 'ZAI_API_KEY', 'MY_OPENAI_KEY'].filter(isProviderVariable)).toHaveLength(3);
  expect(
    ['GITHUB_TOKEN', 'HF_TOKEN', 'CLOUDFLARE_API_TOKEN', 'DATABRICKS_HOST'].filter(isProviderVariable),
  ).toEqual([]);
});
