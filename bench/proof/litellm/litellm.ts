// LiteLLM's proxy: two instances with budget reservation on one Redis.

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { writeConfiguration } from '../configuration.ts';
import { type Deployment, type Gateway, INSTANCES, type Instance, type Site } from '../gateway.ts';
import { installedPath, installedVersion, redisCommand, redisVersion } from '../installed.ts';
import { outputOf } from '../program.ts';

export const LITELLMS: readonly Gateway[] = [
  { id: 'litellm', name: 'LiteLLM', versions, deploy: (site) => deploy(site, false) },
  { id: 'litellm-fail-closed', name: 'LiteLLM, fail-closed', versions, deploy: (site) => deploy(site, true) },
];

const PYTHON = installedPath('litellm', 'bin/python');
const TOKENS_PER_DOLLAR = 10_000;

/** Follows LiteLLM's production checklist, without telemetry and without downloading any lists. */
export const LITELLM_ENV = {
  LITELLM_MODE: 'PRODUCTION',
  LITELLM_LOG: 'ERROR',
  LITELLM_TELEMETRY_DISABLED: 'true',
  LITELLM_LOCAL_MODEL_COST_MAP: 'True',
  LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS: 'True',
  LITELLM_LOCAL_AUTOROUTER_PRESETS: 'True',
  LITELLM_LOCAL_BLOG_POSTS: 'True',
  LITELLM_LOCAL_POLICY_TEMPLATES: 'True',
};

function versions(): string {
  const litellm = installedVersion('litellm', 'litellm');
  const python = outputOf(PYTHON, ['--version'], 'its Python does not run: delete .cache/proof/litellm');
  return `LiteLLM ${litellm} on its Python path, ${python}, ${redisVersion()}`;
}

async function deploy(
  { folder, providerUrl, budgetTokens }: Site,
  isFailClosed: boolean,
): Promise<Deployment> {
  const redis = redisCommand(await findFreePort());
  writeConfiguration('litellm/keys.py', join(folder, 'keys.py'), {
    BUDGET_DOLLARS: budgetTokens / TOKENS_PER_DOLLAR,
  });
  const config = writeConfiguration('litellm/config.yaml', join(folder, 'config.yaml'), {
    PROVIDER_URL: providerUrl,
    DOLLARS_PER_TOKEN: 1 / TOKENS_PER_DOLLAR,
    MASTER_KEY: `sk-${randomUUID()}`,
    FAIL_CLOSED: String(isFailClosed),
  });
  return {
    shared: [redis],
    instances: await Promise.all(INSTANCES.map((name) => proxy(name, config, redis.port))),
  };
}

async function proxy(name: string, config: string, redisPort: number): Promise<Instance> {
  const port = await findFreePort();
  return {
    name,
    program: PYTHON,
    words: [
      installedPath('litellm', 'bin/litellm'),
      ...['--config', config, '--host', '127.0.0.1', '--port', `${port}`],
    ],
    env: { ...LITELLM_ENV, REDIS_HOST: '127.0.0.1', REDIS_PORT: `${redisPort}` },
    port,
    readyPath: '/health/readiness',
    baseUrl: () => `http://127.0.0.1:${port}/v1`,
  };
}
