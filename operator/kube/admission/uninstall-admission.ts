// Sets the status of every policy to Unknown just before `helm uninstall` takes the operators' rights. Helm creates and deletes an empty
// ConfigMap as its pre-delete hook, and the API server asks us about that deletion: docs/adr/0051-status-and-removal.md.

import { mapOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { Log } from '../../../runtime/log.ts';
import { type ApiClient, undefinedIfAbsent } from '../api/api-client.ts';
import type { OperatorSettings } from '../operator-settings.ts';
import type { PolicyResource } from '../policies/policy-resource.ts';
import { applyStatus } from '../status/status-apply.ts';
import { toUninstalledStatus } from '../status/uninstalled-status.ts';
import type { Admission, AdmissionRequest } from './admission-server.ts';

export type UninstallParts = {
  readonly settings: Pick<OperatorSettings, 'namespace' | 'service'>;
  readonly client: Pick<ApiClient, 'apply' | 'send'>;
  readonly policies: { readonly resources: readonly PolicyResource[] };
  readonly clock: Clock;
  readonly log: Log;
};

/** Writes at a time. */
const MAX_WRITES = 32;

/** The name of the hook's ConfigMap. */
export function uninstallHookOf(service: string): string {
  return `${service}-uninstall`;
}

/** Never denies. Rejects with the Problems of the API server, which then goes on without us. */
export async function admitUninstall(
  { oldObject, dryRun }: AdmissionRequest,
  { settings, client, policies, clock, log }: UninstallParts,
): Promise<Admission> {
  if (dryRun === true) return {};
  // Any pod can send a request to this port; only the hook itself is proof.
  const path = `/api/v1/namespaces/${settings.namespace}/configmaps/${uninstallHookOf(settings.service)}`;
  const hook = await client.send({ method: 'GET', path }).catch(undefinedIfAbsent);
  if (hook === undefined || mapOf(hook.metadata).uid !== mapOf(oldObject?.metadata).uid) return {};
  log.info('Flyball is being uninstalled: the status of every policy becomes Unknown');
  const write = (policy: PolicyResource): Promise<void> =>
    applyStatus(client, policy, toUninstalledStatus(policy.generation, clock.wallMs())).catch(
      (error: unknown) => log.warn('the status of a policy was refused', { policy: policy.id, error }),
    );
  const { resources } = policies;
  for (let at = 0; at < resources.length; at += MAX_WRITES)
    await Promise.all(resources.slice(at, at + MAX_WRITES).map(write));
  return {};
}
