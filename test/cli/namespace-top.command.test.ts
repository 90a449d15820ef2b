// `kubectl flyball top -n` with a real sidecar, behind a kubectl that allows nothing outside its namespace.

import { chmodSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { CALL_PORT } from '../../lib/agent-env/ports.ts';
import { createFolder } from '../folder.ts';
import { call } from '../sidecar/control/controlled.ts';
import { policyOf, startGoverned } from '../sidecar/governed.ts';
import { agentPod } from './doctor/healthy-cluster.ts';
import { startFlyball } from './flyball.ts';

const PLUGIN = fileURLToPath(new URL('../../bin/kubectl-flyball', import.meta.url));

it('shows a namespace using data from its sidecars, and reports an error for another namespace', async () => {
  const governed = await startGoverned({
    policies: policyOf(['{name: calls, unit: Requests, budget: {limit: 4, period: Total}}']),
  });
  onTestFinished(() => governed.close());
  await call(governed);
  const folder = createFolder({
    kubectl: `#!/bin/sh
case "$*" in
  "get pods --namespace agents -o json") echo '${JSON.stringify({ items: [agentPod()] })}' ;;
  "get pods --namespace empty -o json") echo '{"items":[]}' ;;
  "port-forward "*" --namespace agents "*) echo "Forwarding from 127.0.0.1:${new URL(governed.url).port} -> ${CALL_PORT}"; exec sleep 600 ;;
  *) echo Forbidden >&2; exit 1 ;;
esac`,
  });
  onTestFinished(folder.remove);
  chmodSync(folder.pathOf('kubectl'), 0o755);
  const env = { PATH: `${folder.path}:${process.env.PATH}` };
  const top = (namespace: string) => startFlyball(['top', '-n', namespace], { file: PLUGIN, env }).finished;
  const [own, empty, other] = await Promise.all([top('agents'), top('empty'), top('shop')]);
  expect(own).toMatchObject({
    code: 0,
    out: expect.stringMatching(
      /namespace agents.*\nshowing data from 1 of 1 sidecars\n.*\ntest\/calls .* 25 %/s,
    ),
  });
  expect(empty.err).toContain('no pod in the namespace "empty" has a running sidecar');
  expect(other.err).toContain('Forbidden');
});
