import { describe, expect, it } from 'vitest';
import type { ContainerStatus } from '../../../cli/doctor/resources.ts';
import { upgradePod } from '../../../cli/kube/upgrade-pod.ts';
import { Problem } from '../../../lib/runtime/problem.ts';

type Status = Omit<ContainerStatus, 'name'>;

const RUNNING: Status = { ready: true, restartCount: 0, image: '', imageID: '' };
const RESTARTED: Status = { ...RUNNING, restartCount: 1 };
const waiting = (reason: string): Status => ({
  ...RUNNING,
  ready: false,
  state: { waiting: { reason } },
});

/**
 * Upgrades a pod whose sidecar has the image `old`. `statuses` are kubelet's reports after each image change; the last
 * one repeats. `events` are those before and after the upgrade.
 */
function upgrade(
  statuses: Readonly<Record<string, readonly Status[]>>,
  before = RUNNING,
  events: readonly string[] = [],
) {
  const images: string[] = [];
  let next: Status[] = [];
  const run = async (verb: string, ...words: readonly string[]): Promise<string> => {
    if (words[0] === 'events') return events[images.length] ?? '';
    if (verb === 'get') {
      const status = { name: 'flyball', ...(next.length > 1 ? next.shift() : next[0]) };
      return JSON.stringify({ status: { initContainerStatuses: [status] } });
    }
    const { image } = JSON.parse(String(words.at(-1))).spec.initContainers[0];
    if (statuses[image] === undefined) throw new Problem('UNAVAILABLE', 'kubectl: denied');
    images.push(image);
    next = [...statuses[image]];
    return '';
  };
  const pod = { metadata: { name: 'coder', namespace: 'agents' }, spec: { containers: [] } };
  const governed = { pod, image: 'old', status: { name: 'flyball', ...before } };
  return { images, ended: upgradePod({ run }, governed, 'new', 0) };
}

describe('upgrading one sidecar', () => {
  it('completes when the sidecar has restarted and is ready', async () => {
    const { images, ended } = upgrade({ new: [RUNNING, waiting('PodInitializing'), RESTARTED] });
    await ended;
    expect(images).toEqual(['new']);
  });

  it.each([
    ['ErrImagePull', 'new could not be pulled (ErrImagePull) in agents/coder, which was rolled back to old'],
    [
      'ErrImageNeverPull',
      'new could not be pulled (ErrImageNeverPull) in agents/coder, which was rolled back to old',
    ],
    ['CrashLoopBackOff', 'new did not become ready in agents/coder, which was rolled back to old'],
  ])('rolls back to the old image after %s', async (reason, message) => {
    const { images, ended } = upgrade({ new: [RUNNING, waiting(reason)], old: [waiting(reason), RESTARTED] });
    await expect(ended).rejects.toThrow(message);
    expect(images).toEqual(['new', 'old']);
  });

  it('detects an image pull failure from a new event when kubelet shows the sidecar as completed', async () => {
    const completed: Status = {
      ...RUNNING,
      ready: false,
      state: { terminated: { reason: 'Completed', exitCode: 0 } },
    };
    const [earlier, again] = ['7 Failed to pull image "new"', '9 Failed to pull image "new"'];
    await expect(
      upgrade({ new: [completed], old: [RESTARTED] }, RUNNING, [earlier, again]).ended,
    ).rejects.toThrow('new could not be pulled');
    await upgrade({ new: [completed, RESTARTED] }, RUNNING, [earlier, earlier]).ended;
  });

  it('repairs a sidecar that could not pull its old image', async () => {
    const stuck = { ...waiting('ImagePullBackOff'), image: 'old' };
    const { images, ended } = upgrade({ new: [stuck, RUNNING] }, stuck);
    await ended;
    expect(images).toEqual(['new']);
  });

  it('reports an error if the rollback is rejected or the old image does not become ready', async () => {
    const unpulled = [waiting('ErrImagePull')];
    await expect(upgrade({ new: unpulled }).ended).rejects.toThrow(
      'the rollback to old failed (kubectl: denied)',
    );
    await expect(upgrade({ new: unpulled, old: unpulled }).ended).rejects.toThrow('is not ready yet');
  });
});
