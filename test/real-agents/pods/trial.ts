// One agent and its sidecar as processes, with the variables that injection gives their containers. The providers' real
// addresses resolve to mocks, so a call that ignores the base URLs succeeds too, and only the counts differ.

import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import type { Container, Pod } from '../../../operator/inject/pod.ts';
import { POD_SITUATIONS, type PodSituation } from '../../../scripts/reference/clients.ts';
import { startFlyball } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import { environmentOf, patched } from '../../operator/inject/kubelet.ts';
import { injectionSettings, PLACE } from '../../operator/inject/settings.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { servedBy, startWorld } from '../capture/trial.ts';
import { type Outcome, toOutcome } from '../outcome.ts';
import type { CapturedPackage } from '../packages.ts';
import { GEMINI_WITH_BASE_URL, runInHome } from '../run-client.ts';
import { ANSWER, LIMITS } from '../trial.ts';
import { agentOfRow } from './agents.ts';

const DATA = { fields: { 'metadata.name': 'agent', 'metadata.namespace': PLACE.namespace } };

/**
 * Tries the default mode, which must govern the agent. Then tries the other modes from the weakest up, until one governs
 * the agent and is at least the one that injection advises. A bypass in such a mode is a failure.
 * Must run in the namespace of test/cli/capture/namespace.ts, one trial at a time.
 */
export async function* tryInPod(
  client: CapturedPackage,
  path: string,
): AsyncGenerator<[PodSituation, Outcome]> {
  // The cast is safe: these are the keys of the type.
  const modes = Object.keys(POD_SITUATIONS) as PodSituation[];
  const advised = modes.indexOf(agentOfRow(client)?.needsCapture ?? 'off');
  for (const [at, mode] of modes.entries()) {
    const outcome = await tryMode(client, mode, path);
    const mustGovern = mode === 'auto' || at >= advised;
    const failures = mustGovern && outcome.cell === 'bypasses' ? ['this mode must govern it'] : [];
    yield [mode, failures.length > 0 ? toOutcome(outcome.cell, failures, outcome) : outcome];
    if (outcome.cell === 'governed' && at >= advised) return;
  }
}

async function tryMode(client: CapturedPackage, mode: PodSituation, path: string): Promise<Outcome> {
  const containers = inject(client, mode);
  const { surroundings, internet, close } = await startWorld([], path);
  const home = createFolder({
    ...client.files,
    ...(mode === 'off' && GEMINI_WITH_BASE_URL),
    'policy.yaml': policyOf([LIMITS.fits]),
  });
  const sidecar = startSidecar(containers.sidecar, home.pathOf('policy.yaml'), internet.caFile);
  try {
    await sidecar.said('listening on');
    const env = { ...client.env, ...environmentOf(containers.agent, DATA) };
    const { text } = await runInHome(client.command, home, { ...surroundings, env });
    sidecar.process.kill();
    const { out } = await sidecar.finished;
    const counted = out.split('\n').filter((line) => line.includes('"LLM"')).length;
    if (servedBy(internet).calls > counted) return { cell: 'bypasses', failures: [], text };
    return counted > 0 && text.includes(client.answer ?? ANSWER)
      ? { cell: 'governed', failures: [], text }
      : { cell: 'FAILED', failures: ['did not finish'], text };
  } finally {
    sidecar.process.kill();
    home.remove();
    await close();
  }
}

function inject(
  client: CapturedPackage,
  mode: PodSituation,
): Readonly<Record<'sidecar' | 'agent', Container>> {
  const annotations = {
    ...(mode !== 'auto' && { 'flyball.dev/capture': mode }),
    'flyball.dev/decision-log': 'true',
  };
  const pod: Pod = {
    metadata: { name: 'agent', annotations },
    spec: { containers: [{ name: 'agent', command: client.command }] },
  };
  const injection = injectSidecar(pod, PLACE, injectionSettings());
  const { spec } = patched(pod, injection.kind === 'injected' ? injection.patch : []);
  const [sidecar, agent] = [spec.initContainers?.[0], spec.containers[0]];
  if (sidecar === undefined || agent === undefined) throw new Error(`the pod was ${injection.kind}`);
  return { sidecar, agent };
}

/** Starts the sidecar with empty volumes, and with a policy file in place of its control plane. */
function startSidecar(container: Container, policyFile: string, caFile: string) {
  execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', '/var/run']);
  for (const { mountPath = '' } of container.volumeMounts ?? []) mkdirSync(mountPath, { recursive: true });
  const variables = Object.entries(environmentOf(container, DATA));
  const env = Object.fromEntries(variables.filter(([name]) => !name.startsWith('FLYBALL_CONTROL')));
  return startFlyball(['serve', '--policies', policyFile], { env: { ...env, NODE_EXTRA_CA_CERTS: caFile } });
}
