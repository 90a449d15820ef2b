// LiteLLM's proxy in its lowest-overhead configuration: its Rust implementation for every route that has one, a master
// key, and no limits, Redis or database.

import { installedPath } from '../proof/installed.ts';
import { LITELLM_ENV } from '../proof/litellm/litellm.ts';
import { TURN_APIS } from '../turn/apis.ts';
import { API_KEY } from '../turn/workload.ts';
import type { ConfiguredProxy, Site } from './configured-proxy.ts';

export function liteLlm(hasMetrics: boolean): ConfiguredProxy {
  return {
    programs: [installedPath('litellm', 'bin/python')],
    // Read the package metadata, because `litellm --version` is as slow as starting the proxy.
    versionFlag: '-cimport importlib.metadata as m; print(m.version("litellm"))',
    fix: '`make .cache/proof/litellm/.installed` installs it, or says why not',
    fileName: 'litellm.yaml',
    variables: () => ({ ...LITELLM_ENV, LITELLM_RUST_FIRST: 'true', RUST_LOG: 'error' }),
    words: (file, port) => [
      installedPath('litellm', 'bin/litellm'),
      ...['--config', file, '--host', '127.0.0.1', '--port', `${port}`],
    ],
    configuration: (site) => configuration(site, hasMetrics),
  };
}

function configuration({ upstream: origin }: Site, hasMetrics: boolean): string {
  const models = TURN_APIS.map(({ provider, model }) => ({
    model_name: model,
    litellm_params: {
      model: `${provider}/${model}`,
      api_base: provider === 'openai' ? `${origin}/v1` : origin,
      api_key: 'sk-provider',
    },
  }));
  return JSON.stringify({
    model_list: models,
    general_settings: { master_key: API_KEY },
    litellm_settings: { callbacks: hasMetrics ? ['prometheus'] : [] },
  });
}
