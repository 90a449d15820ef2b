// Removes Flyball's own secrets from an environment. scripts/generate-secret-variables.ts finds their names.

import { hideUrlSecrets } from '../runtime/url-secrets.ts';
import marked from './secret-variables.json' with { type: 'json' };

/**
 * Deletes the variables of secret settings from `env`, and those of URL settings whose value can be a credential.
 * Returns the deleted variables.
 */
export function removeSecretVariables(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const hasSecretUrl = (name: string): boolean => hideUrlSecrets(env[name] ?? '') !== (env[name] ?? '');
  const names = [...marked.secrets.filter((name) => name in env), ...marked.urls.filter(hasSecretUrl)];
  const removed = Object.fromEntries(names.map((name) => [name, env[name]]));
  for (const name of names) delete env[name];
  return removed;
}
