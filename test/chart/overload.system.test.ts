// The doctor's fixes for an overloaded operator, with helm on a real API server. It has no nodes, so the pod and its
// overload are simulated.

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { diagnose } from '../../cli/doctor/checks.ts';
import type { WorkloadResource } from '../../cli/doctor/resources.ts';
import { HEALTHY, ownPod, replicaOf } from '../cli/doctor/healthy-cluster.ts';
import { createFolder } from '../folder.ts';
import { type ApiServer, findPrograms, startApiServer } from '../operator/kube/api-server/api-server.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

let server: ApiServer;
const home = createFolder();

/** Runs a helm command without hooks, because no node could run them. */
async function runHelm(command: string): Promise<void> {
  const env = {
    PATH: `${findPrograms()}:${process.env.PATH}`,
    HOME: home.path,
    KUBECONFIG: server.kubeconfig,
  };
  await promisify(execFile)('sh', ['-ec', `${command} --no-hooks`], { cwd: ROOT, env });
}

function readOperator(): WorkloadResource {
  return JSON.parse(server.kubectl('get', 'deployment/flyball', '-n', 'flyball', '-o', 'json'));
}

/** Resolves to the operators' replicas and CPU after the fix. */
async function runFix(check: string): Promise<object> {
  const operator = readOperator();
  const findings = diagnose({
    ...HEALTHY,
    deployments: [operator],
    pods: [{ ...ownPod('operator'), spec: operator.spec.template.spec }],
    replicas: [replicaOf({ store: 'well', overload: { delayMs: 800, durationMs: 120_000 } })],
  });
  await runHelm(findings.find((each) => each.check === check)?.fix ?? 'false');
  const { replicas, template } = readOperator().spec;
  const resources = template.spec.containers[0]?.resources;
  return { replicas, request: resources?.requests?.cpu, limit: resources?.limits?.cpu };
}

beforeAll(async () => {
  server = await startApiServer();
  await runHelm(
    'helm install flyball helm/flyball -n flyball --create-namespace --set resources.requests.cpu=50m,resources.limits.cpu=200m',
  );
}, 600_000);
afterAll(async () => {
  await server?.stop();
  home.remove();
});

it('an overloaded operator gets up to a whole core, and then another replica', {
  timeout: 600_000,
}, async () => {
  expect(await runFix('operator-overloaded')).toEqual({ replicas: 2, request: '500m', limit: '1' });
  expect(await runFix('operator-overloaded')).toEqual({ replicas: 2, request: '1', limit: '1' });
  expect(await runFix('operator-overloaded')).toEqual({ replicas: 3, request: '1', limit: '1' });
});
