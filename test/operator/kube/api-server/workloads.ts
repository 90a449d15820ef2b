// Policies and pods on a real API server, with real sidecars.

import { expect } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import type { Folder } from '../../../folder.ts';
import { call, readiness } from '../../../sidecar/control/controlled.ts';
import { startAsking } from '../../../sidecar/steps/approvals/world.ts';
import { until } from '../../../sidecar/until.ts';
import type { ApiServer } from './api-server.ts';
import { requestToken } from './installed-operator.ts';

/** The container of an agent. */
export const AGENT = { name: 'agent', image: 'agent' };

/** A limit on the total number of one agent's requests. */
export const budgetOf = (name: string, per: readonly string[], agent: string, limit: number) => ({
  name,
  per,
  unit: 'Requests',
  match: { agents: [agent] },
  budget: { limit, period: 'Total' },
});

/** Repeats a call until it is denied for this reason. */
export const untilDenied = (sidecar: Parameters<typeof call>[0], reason: string) =>
  until(
    async () => (await call(sidecar)).headers.get('flyball-reason'),
    (given) => given === reason,
  );

/** `control` is the operator's address. A pod needs its namespace's account `default`. Sidecars end with the test. */
export function createWorkloads(server: ApiServer, control: string, folder: Folder) {
  const create = async (path: string, body: object) => {
    const created = await server.call({ method: 'POST', path, body });
    expect(created.status, String(created.body.message)).toBe(201);
    return created.body;
  };
  /** Waits until the policy is published. A sidecar that started earlier would allow its first calls uncounted. */
  const addPolicy = async (namespace: string | undefined, name: string, spec: object) => {
    const kind = namespace === undefined ? 'ClusterRateLimitPolicy' : 'RateLimitPolicy';
    const place = namespace === undefined ? 'cluster' : `namespaces/${namespace}/`;
    const body = { apiVersion: 'flyball.dev/v1alpha1', kind, metadata: { name }, spec };
    const path = `/apis/flyball.dev/v1alpha1/${place}ratelimitpolicies`;
    await create(path, body);
    await until(
      async () => mapOf((await server.call({ method: 'GET', path: `${path}/${name}` })).body.status),
      ({ revision }) => revision !== undefined,
    );
  };
  /** Starts the sidecar of the pod `AGENT-1`, which belongs to the Job `AGENT`. */
  const startAgent = async (agent: string, namespace = 'team-a') => {
    const name = `${agent}-1`;
    const ownerReferences = [
      { apiVersion: 'batch/v1', kind: 'Job', name: agent, uid: '1', controller: true },
    ];
    const sidecar = { name: 'flyball', image: 'flyball', restartPolicy: 'Always' };
    const spec = { initContainers: [sidecar], containers: [AGENT] };
    const pod = await create(`/api/v1/namespaces/${namespace}/pods`, {
      metadata: { name, ownerReferences },
      spec,
    });
    const boundObjectRef = { kind: 'Pod', apiVersion: 'v1', name, uid: mapOf(pod.metadata).uid };
    const audiences = ['flyball.dev/control-plane'];
    const tokenFile = `${namespace}.${name}`;
    folder.write(tokenFile, await requestToken(server, namespace, 'default', { audiences, boundObjectRef }));
    const path = '/api/v1/namespaces/governance/configmaps/flyball-ca';
    const { body } = await until(
      () => server.call({ method: 'GET', path }),
      ({ status }) => status === 200,
    );
    folder.write('ca', String(mapOf(body.data)['ca.crt']));
    const asking = await startAsking({
      policies: undefined,
      workload: { tenant: namespace, agent, pod: name },
      settings: {
        namespace,
        control: { addresses: [control], isEncrypted: true },
        controlCa: folder.pathOf('ca'),
        controlToken: folder.pathOf(tokenFile),
      },
    });
    await until(
      () => readiness(asking),
      ({ status }) => status === 200,
    );
    return asking;
  };
  return { create, addPolicy, startAgent };
}
