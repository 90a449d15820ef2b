import { describe, expect, it } from 'vitest';
import { Problem } from '../../../lib/runtime/problem.ts';
import { OutageReadiness, TURN_MS } from '../../../operator/kube/outage-readiness.ts';
import type { ReplicaState } from '../../../operator/replica-state.ts';
import { SILENT } from '../../silent-log.ts';

const MEMBER = { address: '', healthPort: 0, policies: '', lease: '', revision: 1 };

const clusterOf = (...names: readonly string[]) => ({
  revision: 1,
  members: new Map(names.map((name) => [name, MEMBER])),
  holders: new Map(),
});

const HEALTHY: ReplicaState = {
  replica: 'b',
  nowMs: 0,
  store: { kind: 'well' },
  isMember: true,
  isPublisher: false,
  registry: { kind: 'current', policies: { lineage: 'l', revision: 1, digest: '', documents: [] } },
  source: 'in-force',
  cluster: clusterOf('a', 'b'),
  shards: new Map(),
  isAwaitingSidecars: false,
  outdated: [],
  delay: { standingMs: { replica: 0, sidecars: 0 }, overload: undefined },
  sidecars: [],
  missing: [],
};

const CUT_OFF = { store: { kind: 'silent', sinceMs: 0 }, isMember: false } as const;
const STARTED = { ...CUT_OFF, registry: undefined, cluster: undefined };

/** The operator `b`. `setPods` sets which operators are ready. */
function startOperator({ injectWithoutEtcd = true, resources = ['a policy'] } = {}) {
  const pods = new Map<string, boolean>();
  const toPod = ([name, isReady]: readonly [string, boolean]) => ({
    metadata: { name },
    status: {
      phase: 'Running',
      podIP: name,
      conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }],
    },
  });
  const api = { requests: 0, isDown: false };
  const send = async () => {
    api.requests += 1;
    if (api.isDown) throw new Problem('UNAVAILABLE', 'the request timed out');
    return { items: [...pods].map(toPod) };
  };
  const settings = {
    namespace: 'flyball',
    service: 'flyball',
    injectWithoutEtcd,
    health: { host: '*', port: 1 },
  };
  /** Whether each operator has etcd. The others do not respond. */
  const haveEtcd = new Map<string, boolean>();
  const readiness = new OutageReadiness({
    client: { send },
    log: SILENT,
    settings,
    policies: { resources },
    isMemberAt: async ({ host }) => haveEtcd.get(host),
  });
  const setPods = (changed: Readonly<Record<string, boolean>>): void => {
    for (const [name, isReady] of Object.entries(changed)) pods.set(name, isReady);
  };
  const isReady = async (given: Partial<ReplicaState>): Promise<boolean> => {
    const state = { ...HEALTHY, ...given };
    await readiness.update(() => state).catch(() => undefined);
    return readiness.checksOf(state).every(({ ok, advisory }) => ok || advisory);
  };
  return { api, haveEtcd, setPods, isReady };
}

describe('an operator that has lost etcd', () => {
  async function startHealthy(options = {}) {
    const operator = startOperator(options);
    operator.setPods({ a: true, b: true });
    expect([await operator.isReady({}), operator.api.requests]).toEqual([true, 0]);
    return operator;
  }

  it('stays ready throughout the outage, and while the replicas rejoin', async () => {
    const { isReady } = await startHealthy();
    expect(await isReady({ isMember: false })).toBe(true);
    expect(await isReady(CUT_OFF)).toBe(true);
    expect(await isReady({ isMember: false, cluster: clusterOf() })).toBe(true);
  });

  it('stays ready if the API server does not respond', async () => {
    const { api, isReady } = await startHealthy();
    api.isDown = true;
    expect(await isReady(CUT_OFF)).toBe(true);
  });

  it('is not ready while another operator has etcd', async () => {
    const { haveEtcd, isReady } = await startHealthy();
    haveEtcd.set('a', true);
    expect(await isReady(CUT_OFF)).toBe(false);
    haveEtcd.set('a', false);
    expect(await isReady(CUT_OFF)).toBe(true);
  });

  it('does not yield to an operator that started during the outage', async () => {
    const { haveEtcd, setPods, isReady } = await startHealthy();
    setPods({ c: true });
    haveEtcd.set('c', false);
    expect(await isReady(CUT_OFF)).toBe(true);
  });

  it('is not ready while an operator that it does not know and cannot ask is ready', async () => {
    const { setPods, isReady } = await startHealthy();
    setPods({ c: true });
    expect(await isReady(CUT_OFF)).toBe(false);
    setPods({ c: false });
    expect(await isReady(CUT_OFF)).toBe(true);
  });

  it.each<[string, Partial<ReplicaState>]>([
    ['belongs to another installation', { isMember: false, store: { kind: 'foreign', problem: '' } }],
    ['has lost its data', { registry: { kind: 'doubtful', problem: '' } }],
  ])('is not ready if etcd returns and %s', async (_, state) => {
    expect(await (await startHealthy()).isReady(state)).toBe(false);
  });

  it('is not ready if injection without etcd is disabled', async () => {
    expect(await (await startHealthy({ injectWithoutEtcd: false })).isReady(CUT_OFF)).toBe(false);
  });
});

describe('an operator that starts without etcd', () => {
  it('is not ready while another one is, so that a rollout does not replace that one', async () => {
    const { setPods, isReady } = startOperator();
    setPods({ b: false, c: true });
    expect([await isReady(STARTED), await isReady({ ...STARTED, nowMs: 10 * TURN_MS })]).toEqual([
      false,
      false,
    ]);
  });

  it('becomes ready in its turn if no other is ready, and until another one is', async () => {
    const { setPods, isReady } = startOperator();
    setPods({ a: false, b: false });
    const at = (turns: number) => isReady({ ...STARTED, nowMs: turns * TURN_MS });
    expect([await at(0), await at(1), await at(2)]).toEqual([false, false, true]);
    setPods({ b: true });
    expect(await isReady({ ...STARTED, store: { kind: 'well' }, nowMs: 3 * TURN_MS })).toBe(true);
    setPods({ a: true });
    expect(await at(4)).toBe(false);
  });

  it('is not ready in a cluster without policies, so that an installation with a wrong etcd fails', async () => {
    const { setPods, isReady } = startOperator({ resources: [] });
    setPods({ b: false });
    expect([await isReady(STARTED), await isReady({ ...STARTED, nowMs: 10 * TURN_MS })]).toEqual([
      false,
      false,
    ]);
  });
});
