// A label or annotation on a workload instead of its pod template, on a real API server with the chart.

import { execFile } from 'node:child_process';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Diagnosis } from '../../cli/doctor/checks.ts';
import { WORKLOADS } from '../cli/doctor/misplaced-keys.ts';
import { FLYBALL } from '../cli/flyball.ts';
import { createFolder } from '../folder.ts';
import { type ApiServer, findPrograms, startApiServer } from '../operator/kube/api-server/api-server.ts';
import { until } from '../sidecar/until.ts';
import { template } from './chart.ts';

let server: ApiServer;
const home = createFolder();

/** Resolves to the API server's warnings about a workload, which it must accept. */
async function create({ resource }: (typeof WORKLOADS)[number], query = ''): Promise<string> {
  const { apiVersion, kind, metadata } = resource;
  const path = `/apis/${apiVersion}/namespaces/${metadata.namespace}/${kind.toLowerCase()}s${query}`;
  const { status, warnings } = await server.call({ method: 'POST', path, body: resource });
  expect(status).toBe(201);
  return warnings;
}

/** Resolves the one contradiction in favor of the template. */
const KUBE_EDITOR = 'sed -i /inject:.enabled/d';

function shell(line: string): Promise<{ stdout: string; stderr: string }> {
  const PATH = [findPrograms(), dirname(FLYBALL), process.env.PATH].join(':');
  return promisify(execFile)('sh', ['-ec', line], {
    env: { PATH, HOME: home.path, KUBECONFIG: server.kubeconfig, KUBE_EDITOR },
  });
}

/** Runs the commands that the doctor prints for a check, and resolves to the places of all its findings. */
async function runFix(check: string): Promise<string[]> {
  const { stdout } = await shell('kubectl flyball doctor --json || [ $? = 1 ]');
  const all = stdout
    .trim()
    .split('\n')
    .map((line): Diagnosis => JSON.parse(line));
  const found = all.filter((each) => each.check === check);
  for (const { fix } of found) if (fix.startsWith('kubectl ')) expect((await shell(fix)).stderr).toBe('');
  return found.map(({ where }) => where).sort();
}

beforeAll(async () => {
  server = await startApiServer();
  for (const name of ['governance', 'plain', 'agents']) server.kubectl('create', 'namespace', name);
  server.kubectl('label', 'namespace', 'agents', 'flyball.dev/inject=enabled');
  home.write('chart.yaml', template('--no-hooks'));
  server.kubectl('apply', '--filename', home.pathOf('chart.yaml'));
  // The API server takes a moment to apply a new rule.
  for (const first of WORKLOADS.slice(0, 1)) await until(() => create(first, '?dryRun=All'), Boolean);
});
afterAll(async () => {
  await server?.stop();
  home.remove();
});

it.each(WORKLOADS)('kubectl apply warns about a key that has no effect: $where, $key', async (workload) => {
  const path = workload.resource.kind === 'CronJob' ? 'spec.jobTemplate.spec' : 'spec';
  expect(await create(workload, '?dryRun=All')).toMatch(
    workload.key === undefined
      ? /^$/
      : new RegExp(`${workload.key} has no effect .* ${path}.template.metadata`),
  );
});

it("the doctor's fix repairs every workload but a Job, whose template is immutable", async () => {
  for (const workload of WORKLOADS) await create(workload);
  expect(await runFix('not-on-pod-template')).toEqual(
    WORKLOADS.flatMap(({ where, key }) => (key ? where : [])).sort(),
  );
  expect(await runFix('not-on-pod-template')).toEqual(['job/annotated in plain']);
});
