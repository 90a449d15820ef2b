// Runs `make demo-kubernetes`, and with it the commands of the tutorial.

import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type ProgramFailure, runProgram } from './cluster/program.ts';

const NAME = 'flyball-demo-test';
const OWN_CONTEXT = 'current-context: production\n';

it("the demo shows three pods that share a limit, ignores the user's context, and removes its cluster", {
  timeout: 900_000,
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-user-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const KUBECONFIG = join(folder, 'config');
  writeFileSync(KUBECONFIG, OWN_CONTEXT);
  const env = { ...process.env, KUBECONFIG, HELM_KUBECONTEXT: 'production', FLYBALL_CLUSTER: NAME, KEEP: '' };

  const printed = await runProgram('make', ['-C', join(import.meta.dirname, '..'), 'demo-kubernetes'], {
    env,
  }).catch((failure: ProgramFailure) => expect.fail(`${failure.printed}\n${failure.message}`));

  expect(printed).toMatch(
    /^Using (?:kind|the testbed).*^\$ helm install .*flyball\.dev\/inject: enabled.*^\$ kubectl apply /ms,
  );
  expect(printed).toMatch(/^shared-limit +Enforce +True +3 +Enforced /m);
  expect(printed).toMatch(/^429 Rate limit reached for \S*shared-limit\/calls .* Please try again in /m);
  expect(printed).toMatch(/^The provider counted \d+ calls.*^PASSED: 3 pods /ms);
  expect([readdirSync(folder), readFileSync(KUBECONFIG, 'utf8')]).toEqual([['config'], OWN_CONTEXT]);
  const remains = [`/run/netns/${NAME}`, join(import.meta.dirname, `../.cache/kind/${NAME}.kubeconfig`)];
  expect(remains.filter(existsSync)).toEqual([]);
});
