// Sets the caBundle with which the API server verifies the operator's webhooks.
//
// It avoids server-side apply, which would make the operator a co-owner of each webhook. If a later chart dropped a
// webhook, its name and caBundle would remain. That is an invalid webhook, so the API server would reject the chart.

import { listOf, mapOf } from '../../../core/common/plain-value.ts';
import { toProblem } from '../../../runtime/problem.ts';
import { type ApiClient, undefinedIfAbsent } from '../api/api-client.ts';

const API = 'admissionregistration.k8s.io/v1';
const MANAGER = 'flyball';

/**
 * Sets `caBundle` of every webhook in the named configuration, and drops the field ownership that earlier versions took
 * by server-side apply. False if the configuration is missing: users delete it first when pods do not start. With
 * `sparesOthers`, any non-empty `caBundle` is accepted. Rejects with the Problems of the API server.
 */
export async function trustWebhooks(
  client: Pick<ApiClient, 'send'>,
  name: string,
  trusted: string,
  sparesOthers = false,
): Promise<boolean> {
  const path = `/apis/${API}/mutatingwebhookconfigurations/${name}`;
  const found = await client.send({ method: 'GET', path }).catch(undefinedIfAbsent);
  if (found === undefined) return false;
  const webhooks = listOf(found.webhooks).map(mapOf);
  const caBundle = Buffer.from(trusted).toString('base64');
  const { resourceVersion, managedFields } = mapOf(found.metadata);
  const managers = listOf(managedFields).map(mapOf);
  const others = managers.filter(({ manager, operation }) => manager !== MANAGER || operation !== 'Apply');
  const present = webhooks.map(({ clientConfig }) => mapOf(clientConfig).caBundle);
  const isWritten = present.every((each) => each === caBundle || (sparesOthers && Boolean(each)));
  if (isWritten && others.length === managers.length) return true;
  try {
    await client.send({
      method: 'PATCH',
      path,
      query: { fieldManager: MANAGER },
      isMerge: true,
      body: {
        apiVersion: 'admissionregistration.k8s.io/v1',
        kind: 'MutatingWebhookConfiguration',
        metadata: { resourceVersion, managedFields: others },
        webhooks: webhooks.map((webhook) => ({ name: webhook.name, clientConfig: { caBundle } })),
      },
    });
    return true;
  } catch (error) {
    if (toProblem(error).code !== 'CONFLICT') throw error;
    return trustWebhooks(client, name, trusted, sparesOthers);
  }
}
