// Simulates many sidecars from one pod. To the operator, each has its own pod, that pod's token, and a stream that
// accepts every message. Prints a line once all are connected, and keeps running.
// bench/crowd.ts runs it with COUNT and NAMESPACE.

import { randomUUID } from 'node:crypto';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { mapOf } from '../core/common/plain-value.ts';
import { createClock } from '../lib/runtime/clock.ts';
import { CA_CONFIG_MAP, TOKEN_AUDIENCE } from '../operator/inject/sidecar-container.ts';
import { API_SETTINGS } from '../operator/kube/api/api-address.ts';
import { ApiClient } from '../operator/kube/api/api-client.ts';
import { readAccess } from '../sidecar/control/link/control-access.ts';
import { ReplicaStream } from '../sidecar/control/link/replica-stream.ts';

const [count = '', namespace = ''] = process.argv.slice(2);
const OPERATOR = 'flyball.flyball.svc:15590';

/** Sidecars that connect at the same time. */
const AT_ONCE = 25;

const { kubeApi, kubeCa, kubeToken } = API_SETTINGS;
const api = await ApiClient.open({
  kubeApi: new URL(kubeApi.default),
  kubeCa: kubeCa.default,
  kubeToken: kubeToken.default,
});
const folder = mkdtempSync(join(tmpdir(), 'crowd-'));
const core = `/api/v1/namespaces/${namespace}`;

/** Creates a pod that is never started, and resolves to the path of a file that contains its token. */
async function createPod(name: string): Promise<string> {
  const pod = await api.send({
    method: 'POST',
    path: `${core}/pods`,
    body: {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name, labels: { app: 'crowd' } },
      spec: {
        schedulingGates: [{ name: 'flyball.dev/never' }],
        containers: [{ name: 'agent', image: 'example.com/agent:1' }],
      },
    },
  });
  const { status } = await api.send({
    method: 'POST',
    path: `${core}/serviceaccounts/default/token`,
    body: {
      apiVersion: 'authentication.k8s.io/v1',
      kind: 'TokenRequest',
      spec: {
        audiences: [TOKEN_AUDIENCE],
        boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name, uid: mapOf(pod.metadata).uid },
      },
    },
  });
  const file = join(folder, name);
  writeFileSync(file, String(mapOf(status).token));
  return file;
}

/** Resolves once the simulated sidecar has policies. Retries like a real sidecar. */
async function connect(name: string, controlCa: string): Promise<void> {
  const controlToken = await createPod(name);
  const files = { controlCa, controlToken, controlCert: undefined, controlKey: undefined };
  const access = await readAccess(files, OPERATOR, true);
  const hello = {
    instance: randomUUID(),
    name,
    namespace,
    agent: 'crowd',
    version: '0.0.0',
    acknowledgesStops: true,
  };
  await new Promise<void>((resolve) => {
    const open = (): void => {
      const options = { target: OPERATOR, access, hello, clock: createClock() };
      const stream = new ReplicaStream(options, {
        welcomed: () => undefined,
        received: ({ case: kind, value }) => {
          if (kind === 'policies') {
            const policiesApplied = { revision: value.revision, problem: '' };
            stream.send({ message: { case: 'policiesApplied', value: policiesApplied } });
            resolve();
          }
          if (kind === 'owners')
            stream.send({
              message: { case: 'ownersTaken', value: { revision: value.revision, asked: [] } },
            });
        },
        drained: () => undefined,
        ended: () => setTimeout(open, 1_000),
      });
    };
    open();
  });
}

const { data } = await api.send({ method: 'GET', path: `${core}/configmaps/${CA_CONFIG_MAP}` });
const controlCa = join(folder, 'ca.crt');
writeFileSync(controlCa, String(mapOf(data)['ca.crt']));
const names = Array.from({ length: Number(count) }, (_, i) => `crowd-${i}`);
for (let at = 0; at < names.length; at += AT_ONCE)
  await Promise.all(names.slice(at, at + AT_ONCE).map((name) => connect(name, controlCa)));
console.log(`${count} sidecars are connected`);
