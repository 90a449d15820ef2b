// Sets the status of every policy to Unknown just before `helm uninstall` removes the operator's permissions. Helm's
// pre-delete hook creates and deletes an empty ConfigMap, and that deletion calls this webhook. A hook Job is avoided
// because the uninstall would fail if its pod could not start. Operators cannot set the status at shutdown, because by
// then they have lost their service account.

import { mapOf } from '../../../core/common/plain-value.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { type ApiClient, undefinedIfAbsent } from '../api/api-client.ts';
import type { OperatorSettings } from '../operator-settings.ts';
import type { PolicyResource } from '../policies/policy-resource.ts';
import { applyStatus } from '../status/apply-status.ts';
import { toUninstalledStatus } from '../status/uninstalled-status.ts';
import type { AdmissionRequest, AdmissionResult } from './admission-server.ts';

export type UninstallParts = {
  readonly settings: Pick<OperatorSettings, 'namespace' | 'service'>;
  readonly client: Pick<ApiClient, 'apply' | 'send'>;
  readonly policies: { readonly resources: readonly PolicyResource[] };
  readonly clock: Clock;
  readonly log: Log;
};

/** The maximum number of concurrent writes. */
const MAX_WRITES = 32;

/** The name of the hook's ConfigMap. */
export function uninstallHookOf(service: string): string {
  return `${service}-uninstall`;
}

/**
 * Handles the deletion of the hook's ConfigMap, and never denies it.
 *
 * @throws If a request to the API server fails; the API server then ignores the webhook.
 */
export async function admitUninstall(
  { oldObject, dryRun }: AdmissionRequest,
  { settings, client, policies, clock, log }: UninstallParts,
): Promise<AdmissionResult> {
  if (dryRun === true) return {};
  // Any pod can send a request to this port, so verify that the hook's ConfigMap exists.
  const path = `/api/v1/namespaces/${settings.namespace}/configmaps/${uninstallHookOf(settings.service)}`;
  const hook = await client.send({ method: 'GET', path }).catch(undefinedIfAbsent);
  if (hook === undefined || mapOf(hook.metadata).uid !== mapOf(oldObject?.metadata).uid) return {};
  log.info('Flyball is being uninstalled: the status of every policy becomes Unknown');
  const write = (policy: PolicyResource): Promise<void> =>
    applyStatus(client, policy, toUninstalledStatus(policy.generation, clock.wallMs())).catch(
      (error: unknown) => log.warn('the status of a policy was rejected', { policy: policy.id, error }),
    );
  const { resources } = policies;
  for (let at = 0; at < resources.length; at += MAX_WRITES)
    await Promise.all(resources.slice(at, at + MAX_WRITES).map(write));
  return {};
}
