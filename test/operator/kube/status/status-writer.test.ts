import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import type { EventText } from '../../../../operator/kube/api/events.ts';
import type { Resource } from '../../../../operator/kube/api/resource.ts';
import { ClusterWatch } from '../../../../operator/kube/pods/cluster-watch.ts';
import { ClusterPolicies } from '../../../../operator/kube/policies/cluster-policies.ts';
import { DISCONNECTED_AFTER_MS } from '../../../../operator/kube/status/disconnected-pods.ts';
import { ClusterViewer } from '../../../../operator/kube/status/start-status.ts';
import { StatusWriter } from '../../../../operator/kube/status/status-writer.ts';
import { toUninstalledStatus } from '../../../../operator/kube/status/uninstalled-status.ts';
import type { RegistryState } from '../../../../operator/registry/registry.ts';
import { registerPrefix } from '../../../../operator/sidecars/register-layout.ts';
import { RegisterMirror } from '../../../../operator/sidecars/register-mirror.ts';
import type { Store } from '../../../../operator/store/store.ts';
import { SILENT } from '../../../silent-log.ts';
import { advance, idle, settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { sidecarOf } from '../../sidecars/sample-sidecar.ts';
import { createMemoryStore } from '../../store/memory-store.ts';
import { FakeApi } from '../fake-api.ts';
import { NO_FENCES } from '../no-fences.ts';
import { ownedBut } from '../sample-ownerships.ts';
import { allow, policyAt } from '../sample-policies.ts';

const clock = useVirtualTime();

/** The interval between two passes of the writer. */
const PASS_MS = 500;

let api: FakeApi;
let store: Store;
let policies: ClusterPolicies;
let watch: ClusterWatch;
let viewer: ClusterViewer;
let isPublisher: boolean;
let isMember: boolean;
let said: EventText[];
const writers: StatusWriter[] = [];

beforeEach(() => {
  api = new FakeApi();
  store = createMemoryStore(clock);
  policies = new ClusterPolicies(api, { authors: async () => new Map() }, { clock, log: SILENT }, () => []);
  watch = new ClusterWatch(api, SILENT, clock);
  isPublisher = true;
  isMember = true;
  viewer = new ClusterViewer({
    fences: NO_FENCES,
    warnings: { version: '', find: () => ({ names: [], expired: [] }) },
    policies,
    watch,
    registers: new RegisterMirror(store),
    clock,
    state: () => ({ ...ownedBut(), isPublisher, isMember, registry: active() }),
  });
  said = [];
});
afterEach(async () => {
  await Promise.all(writers.splice(0).map((writer) => writer.close()));
  watch.close();
  policies.close();
  await store.close();
});

/** A registry state in which all policies are active. */
function active(): RegistryState {
  const documents = policies.resources.map(({ text }) => text);
  const revision = policies.resources.reduce((sum, { generation }) => sum + generation, 0);
  return { kind: 'current', policies: { lineage: 'a', revision, digest: '', documents } };
}

function startWriter(): void {
  const events = { record: (_about: unknown, text: EventText) => said.push(text) };
  writers.push(new StatusWriter({ client: api, events, clock, log: SILENT, view: () => viewer.view }));
}

/** Names of the policies whose status was written, oldest first. */
const written = (): readonly string[] =>
  api.requests.flatMap(({ method, path }) => (method === 'PATCH' ? [path.split('/').at(-2) ?? ''] : []));

async function expectWritten(name: string): Promise<void> {
  await advance(PASS_MS);
  expect(written()).toContain(name);
}

/** Adds a policy and waits for its status, which proves that another full pass has run. */
async function lookAgain(name: string): Promise<void> {
  api.put(policyAt(name), allow(1));
  await expectWritten(name);
}

const reasonOf = (name: string): unknown =>
  (mapOf(api.at(policyAt(name))?.status).conditions as readonly Resource[] | undefined)?.at(2)?.reason;

const RUNNING = { phase: 'Running', initContainerStatuses: [{ name: 'flyball', state: { running: {} } }] };

describe('policy status', () => {
  it('is written once, and again only when something has changed', async () => {
    api.put(policyAt('a'), allow(1));
    startWriter();
    await expectWritten('a');
    expect(reasonOf('a')).toBe('NoPods');
    api.put('/api/v1/namespaces/others/pods/other', { status: { phase: 'Running' } });
    await lookAgain('b');
    expect(written()).toEqual(['a', 'b']);
    api.put(policyAt('a'), { ...api.at(policyAt('a')), ...allow(2) });
    await advance(PASS_MS);
    expect(written()).toEqual(['a', 'b', 'a']);
    expect(said.map(({ reason }) => reason)).toEqual(['NoPods', 'NoPods']);
  });

  it("uses a sidecar's latest report, ignoring data stored by a dead replica", async () => {
    const pod = { spec: { initContainers: [{ name: 'flyball' }] }, status: RUNNING };
    api.put('/api/v1/namespaces/agents/pods/one', pod);
    api.put(policyAt('a'), allow(1));
    api.put(policyAt('b'), allow(1));
    for (const [replica, revision] of Object.entries({ alive: 2, dead: 1 })) {
      const value = JSON.stringify([{ instance: 'i', namespace: 'agents', name: 'one', revision }]);
      await store.write([], [{ kind: 'put', key: `/flyball/v1/agents/${replica}/00`, value }]);
    }
    startWriter();
    await advance(PASS_MS);
    expect([reasonOf('a'), reasonOf('b')]).toEqual(['Enforced', 'Enforced']);
  });

  it('is not Enforced while a sidecar has been connected to no replica for 30 s', async () => {
    const pod = {
      spec: { initContainers: [{ name: 'flyball' }] },
      status: RUNNING,
    };
    api.put('/api/v1/namespaces/agents/pods/one', pod);
    api.put(policyAt('a'), allow(1));
    const podUid = mapOf(api.at('/api/v1/namespaces/agents/pods/one')?.metadata).uid;
    const register = (lastSeenAtMs?: number) => {
      const sidecar = { ...sidecarOf('one'), namespace: 'agents', podUid, revision: 1, lastSeenAtMs };
      return store.write(
        [],
        [{ kind: 'put', key: `${registerPrefix('a')}100`, value: JSON.stringify([sidecar]) }],
      );
    };
    await register(clock.wallMs());
    startWriter();
    await advance(DISCONNECTED_AFTER_MS - 1_000);
    expect(reasonOf('a')).toBe('Enforced');
    await advance(2_000);
    expect(reasonOf('a')).toBe('SidecarsDisconnected');
    expect(api.at(policyAt('a'))?.status).toMatchObject({ targets: { injected: 1, enforcing: 0 } });
    expect(said.at(-1)).toMatchObject({ type: 'Warning', message: expect.stringContaining('agents/one') });
    await register();
    await settled();
    expect(reasonOf('a')).toBe('Enforced');
  });

  /** Creates a Job's pod whose sidecar has just started and is not registered, and a policy that selects it. */
  function putJobPod(restartCount: number, agentState: Resource = {}, restartPolicy = 'Never'): void {
    const state = { running: { startedAt: new Date(clock.wallMs()).toISOString() } };
    api.put('/api/v1/namespaces/agents/pods/one', {
      spec: { restartPolicy, initContainers: [{ name: 'flyball' }] },
      status: {
        phase: 'Running',
        initContainerStatuses: [{ name: 'flyball', restartCount, state }],
        containerStatuses: [{ name: 'agent', state: agentState }],
      },
    });
    api.put(policyAt('a'), allow(1));
    startWriter();
  }

  it('reports waiting for a new sidecar only after it has had 30 s to connect', async () => {
    putJobPod(0);
    await expectWritten('a');
    expect(reasonOf('a')).toBe('NoPods');
    clock.skip(30_000);
    await advance(PASS_MS);
    expect(reasonOf('a')).toBe('WaitingForSidecars');
  });

  it.each([
    ['a restarted sidecar', {}, 'Never', 'WaitingForSidecars'],
    ['a pod whose agent has succeeded', { terminated: { exitCode: 0 } }, 'OnFailure', 'NoPods'],
    ['a pod whose agent has failed permanently', { terminated: { exitCode: 1 } }, 'Never', 'NoPods'],
    ['a pod whose agent will be retried', { terminated: { exitCode: 1 } }, 'OnFailure', 'WaitingForSidecars'],
    ['a pod whose agent always restarts', { terminated: { exitCode: 0 } }, 'Always', 'WaitingForSidecars'],
  ])('reports whether it is waiting for %s', async (_what, agentState, restartPolicy, reason) => {
    putJobPod(1, agentState, restartPolicy);
    await expectWritten('a');
    expect(reasonOf('a')).toBe(reason);
  });

  it('is written only by the publisher, and rewritten by its successor only if wrong', async () => {
    isPublisher = false;
    api.put(policyAt('a'), allow(1));
    startWriter();
    await idle();
    expect(policies.isSynced).toBe(true);
    expect(watch.isSynced).toBe(true);
    expect(viewer.view).toBeUndefined();
    isPublisher = true;
    await expectWritten('a');
    startWriter();
    await lookAgain('b');
    await idle();
    expect(reasonOf('b')).toBeDefined();
    expect(written().filter((name) => name === 'a')).toEqual(['a']);
  });

  it('stays Uninstalled for two minutes, unless that status was left by an earlier installation', async () => {
    api.put(policyAt('earlier'), { ...allow(1), status: toUninstalledStatus(1, clock.wallMs() - 5_000) });
    api.put(policyAt('a'), { ...allow(1), status: toUninstalledStatus(1, clock.wallMs()) });
    startWriter();
    await expectWritten('earlier');
    await lookAgain('b');
    expect(reasonOf('a')).toBe('Uninstalled');
    clock.skip(121_000);
    await expectWritten('a');
  });

  it('stays Uninstalled if another status write is in flight', async () => {
    api.put(policyAt('a'), allow(1));
    api.before = ({ method, path }) => {
      if (method === 'PATCH' && path.includes('/a/'))
        api.put(policyAt('a'), { ...allow(1), status: toUninstalledStatus(1, clock.wallMs()) });
    };
    startWriter();
    await expectWritten('a');
    await lookAgain('b');
    expect(reasonOf('a')).toBe('Uninstalled');
  });

  it('is rewritten immediately if the policy changed in the meantime', async () => {
    api.put(policyAt('a'), allow(1));
    api.before = () => {
      if (written().length === 1) api.put(policyAt('a'), allow(1));
    };
    startWriter();
    await advance(2 * PASS_MS);
    expect(reasonOf('a')).toBe('NoPods');
  });

  it('does not cause a write loop with another controller', async () => {
    api.put(policyAt('a'), allow(1));
    const own = api;
    api.before = ({ method, path }) => {
      if (method === 'PATCH' && path.includes('/a/'))
        setImmediate(() => own.put(policyAt('a'), { ...allow(1), status: { revision: 99 } }));
    };
    startWriter();
    await expectWritten('a');
    for (const name of ['b', 'c', 'd']) await lookAgain(name);
    expect(written().filter((name) => name === 'a').length).toBe(1);
    clock.skip(61_000);
    await advance(PASS_MS);
    expect(written().filter((name) => name === 'a')).toHaveLength(2);
  });

  it('is still written for other policies if one is deleted or its status is rejected', async () => {
    const names = Array.from({ length: 30 }, (_, n) => `p${n + 10}`);
    for (const name of names) api.put(policyAt(name), allow(1));
    api.before = ({ method, path }) => {
      if (method !== 'PATCH') return;
      if (path.includes('/p11/')) throw new Problem('NOT_FOUND', 'not found');
      if (path.includes('/p12/')) throw new Problem('INVALID', 'denied by a policy of the cluster');
    };
    startWriter();
    await advance(PASS_MS);
    expect(reasonOf('p39')).toBeDefined();
    await lookAgain('q');
    expect(written().toSorted()).toEqual([...names, 'q']);
  });
});

describe('the cluster view used to confirm statuses', () => {
  it('is missing while etcd is unavailable', async () => {
    await idle();
    expect(viewer.currentView).toBeDefined();
    isMember = false;
    expect([viewer.view === undefined, viewer.currentView]).toEqual([false, undefined]);
  });

  it('is unavailable after a watch breaks, until the next list', async () => {
    const broken = new FakeApi();
    broken.watchEnds.push({ after: 1, how: 'breaks' }, { after: 1, how: 'breaks' });
    const pods = new ClusterWatch(broken, SILENT, clock);
    const state = () => ({ ...ownedBut(), isPublisher, registry: active() });
    const other = new ClusterViewer({
      fences: NO_FENCES,
      warnings: { version: '', find: () => ({ names: [], expired: [] }) },
      policies,
      watch: pods,
      registers: new RegisterMirror(store),
      clock,
      state,
    });
    onTestFinished(() => pods.close());
    await idle();
    expect(other.currentView).toBeDefined();
    broken.before = () => {
      throw new Problem('UNAVAILABLE', 'the list timed out');
    };
    broken.put('/api/v1/namespaces/agents/pods/one', {});
    await idle();
    expect(other.currentView).toBeUndefined();
    expect(other.view).toBeDefined();
    broken.before = () => undefined;
    await settled();
    expect(other.currentView).toBeDefined();
  });
});
