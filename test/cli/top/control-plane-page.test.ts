import { describe, expect, it } from 'vitest';
import { controlPlanePage } from '../../../cli/top/control-plane-page.ts';
import { toControlPlaneView } from '../../../cli/top/control-plane-view.ts';
import type { KeyView } from '../../../core/view/limit-view.ts';
import type { ControlView } from '../../../operator/control-view.ts';
import type { SharesView } from '../../../operator/shares-view.ts';

const LIMIT: KeyView = {
  policy: 'default/p',
  limit: 'calls',
  unit: 'Requests',
  mode: 'Enforce',
  match: {},
  key: { user: 'ann' },
  quota: 100,
  windowSeconds: 1,
  burst: 100,
  remaining: 40,
  usedPercent: 60,
  resetSeconds: 1,
  usedPerSecond: 87.5,
};
const NAMED = { policy: 'default/p', limit: 'calls', bound: { unit: 'Requests', windowSeconds: 1 } } as const;
const NOTHING: SharesView = {
  limits: [],
  omittedKeys: 0,
  shares: [],
  omittedShares: 0,
  leases: [],
  omittedLeases: 0,
};

/** The response of one of two replicas: `a` serves the even shards and `b` the odd ones. */
function answer(replica: string, given: Partial<ControlView>, shares: Partial<SharesView> = {}) {
  const control: ControlView = {
    replica,
    policies: { revision: 4, digest: '', lineage: '' },
    directory: 'in-force',
    publisher: 'a',
    store: 'well',
    storeSilentMs: undefined,
    replicas: ['a', 'b'].map((name, at) => ({ name, address: `${name}:15590`, healthPort: 15_592 + at })),
    shards: Array.from({ length: 64 }, (_, shard) => {
      const owner = shard % 2 === 0 ? 'a' : 'b';
      return { shard, owner, epoch: 1, state: owner === replica ? 'serving' : undefined };
    }),
    sidecars: [],
    missing: [],
    namesakes: [],
    ...given,
  };
  return { control, shares: { ...NOTHING, ...shares } };
}

const IDENTITY = {
  namespace: 'default',
  agent: 'coder',
  version: '',
  lineage: '',
  revision: 4,
  problem: '',
};

describe('the control plane view of top', () => {
  it("shows each cluster's spend at a hub, and the clusters that the hub is waiting for", () => {
    const bound = { unit: 'USD', windowSeconds: 0, period: 'Month' } as const;
    const eu = { cluster: 'eu', ...NAMED, bound, key: {}, spent: 1_500_000, held: 250_000, silentMs: 60_000 };
    const views = [
      answer('a', {}, { clusters: [eu], awaited: ['us'] }),
      answer('b', {}, { awaited: ['us'] }),
    ];
    const lines = controlPlanePage(toControlPlaneView(views));
    expect(lines.filter((line) => line.includes('until us reports its usage'))).toHaveLength(1);
    expect(lines.at(-1)).toMatch(/^eu +p\/calls +USD\/Month +- +1\.50* +0\.250* +60 s$/);
  });

  it('merges the reports of all replicas', () => {
    const view = toControlPlaneView([
      answer('a', {}, { limits: [{ ...LIMIT, limit: 'slow', usedPercent: 1, key: {} }], omittedKeys: 2 }),
      answer(
        'b',
        { sidecars: [{ ...IDENTITY, name: 'one' }] },
        {
          limits: [LIMIT],
          shares: [{ sidecar: 'default/one', ...NAMED, running: 3, waiting: 1, silentMs: 100 }],
          leases: [
            {
              sidecar: 'default/two',
              ...NAMED,
              key: { user: 'ann' },
              perSecond: 50,
              burst: 40,
              wantedPerSecond: 80.25,
              silentMs: 12_300,
            },
          ],
        },
      ),
    ]);
    expect(controlPlanePage(view)).toEqual([
      'flyball control plane, revision 4',
      '',
      'replica  address  shards  sidecars',
      '-------  -------  ------  --------',
      'a        a:15590      32         0',
      'b        b:15590      32         1',
      '',
      'limit    unit         key       owner  used  left  resets  used/s',
      '-------  -----------  --------  -----  ----  ----  ------  ------',
      'p/calls  Requests/1s  user=ann  b      60 %    40     1 s    87.5',
      'p/slow   Requests/1s  -         a       1 %    40     1 s    87.5',
      'and 2 keys with lower usage',
      '',
      'sidecar      limit    unit         key       open  waiting  leased/s  burst  wanted/s  last seen',
      '-----------  -------  -----------  --------  ----  -------  --------  -----  --------  ---------',
      'default/two  p/calls  Requests/1s  user=ann                     50.0     40      80.3       12 s',
      'default/one  p/calls  Requests/1s  all          3        1                                     -',
    ]);
  });

  it("distinguishes a limit's rates by window", () => {
    const of = (windowSeconds: number) =>
      ({
        sidecar: 'default/one',
        ...NAMED,
        bound: { unit: 'Requests', windowSeconds },
        silentMs: 0,
      }) as const;
    const leases = [60, 86_400].map((seconds) => ({
      ...of(seconds),
      key: {},
      perSecond: 1,
      burst: 1,
      wantedPerSecond: 1,
    }));
    const shares = [{ ...of(60), running: 1, waiting: 0 }];
    const rows = controlPlanePage(toControlPlaneView([answer('a', {}, { leases, shares })])).slice(-2);
    expect(rows.map((row) => row.split(/ {2,}/)[2])).toEqual(['Requests/1m', 'Requests/24h']);
  });

  it("shows a sidecar's share and calls in one row, in the limit's unit", () => {
    const bound = { unit: 'USD', windowSeconds: 0, period: 'Day' } as const;
    const held = { sidecar: 'default/one', ...NAMED, bound, silentMs: 0 };
    const lease = { ...held, key: {}, perSecond: 0, burst: 56_680_140, wantedPerSecond: 20_000.4 };
    const leases = [{ ...lease, burst: 1_000_000, silentMs: 20_000 }, lease];
    const shares = [{ ...held, running: 2, waiting: 1 }];
    const lines = controlPlanePage(toControlPlaneView([answer('a', {}, { leases, shares })]));
    const rows = lines.filter((line) => line.startsWith('default/one'));
    expect(rows.map((row) => row.split(/ {2,}/).slice(4))).toEqual([
      // The sidecar of the same pod before it restarted.
      ['0.00', '1.00', '0.02', '20 s'],
      ['2', '1', '0.00', '56.68014', '0.02', '-'],
    ]);
  });

  it('reports missing replicas, owners and sidecars', () => {
    const missing = [{ ...IDENTITY, name: 'three', missingMs: 9_000 }];
    const shards = answer('a', {}).control.shards.filter(({ shard }) => shard !== 0 && shard !== 1);
    const cutOff = controlPlanePage(toControlPlaneView([answer('a', { missing }), answer('b', { missing })]));
    expect(cutOff.slice(1, 3)).toEqual(['default/three has been disconnected from a, b for 9 s', '']);
    const lines = controlPlanePage(toControlPlaneView([answer('a', { missing, shards })]));
    expect(lines.slice(1, 4)).toEqual([
      'b is not responding, so its limits are not shown. If it runs on another machine, forward its port 15593 and add that address to --control',
      '2 of 64 shards have no owner: sidecars use their fallback allowances for these limits',
      'default/three has been disconnected from a for 9 s',
    ]);
    expect(lines).toContain('b        b:15590      31         ?');
  });

  describe('when replicas cannot reach etcd', () => {
    const STALE = {
      limits: [LIMIT],
      shares: [{ sidecar: 'default/one', ...NAMED, running: 1, waiting: 0, silentMs: 36_000 }],
    };
    const withoutEtcd = (replica: string, storeSilentMs: number) => {
      const shards = answer(replica, {}).control.shards.map((shard) => ({ ...shard, state: undefined }));
      return answer(replica, { store: 'silent', storeSilentMs, shards }, STALE);
    };

    it('reports the outage first and omits owners and disconnected sidecars', () => {
      const view = toControlPlaneView([withoutEtcd('a', 41_000), withoutEtcd('b', 40_000)]);
      expect(controlPlanePage(view)).toEqual([
        'etcd has not responded for 40 s: shared limits have no owner until it recovers',
        'flyball control plane, revision 4',
        '64 of 64 shards have no owner: sidecars use their fallback allowances for these limits',
        '',
        'replica  address  shards  sidecars',
        '-------  -------  ------  --------',
        'a        a:15590       0         0',
        'b        b:15590       0         0',
      ]);
    });

    it('lists the affected replicas if other replicas own the limits', () => {
      const shards = answer('b', {}).control.shards.map(
        (shard) => ({ ...shard, owner: 'b', state: 'serving' }) as const,
      );
      const view = toControlPlaneView([
        withoutEtcd('a', 40_000),
        answer('b', { shards }, { limits: [LIMIT] }),
      ]);
      expect(controlPlanePage(view)[0]).toBe(
        'etcd has not responded to a for 40 s: a replica cannot own shared limits without etcd',
      );
      expect([view.ownerless, view.limits.map(({ owner }) => owner), view.shares]).toEqual([0, ['b'], []]);
    });
  });

  it('explains how to release the shares of a sidecar that was last seen a minute ago', () => {
    const linesOf = (name: string, silentMs: number, running = 1) => {
      const missing = [{ ...IDENTITY, name, missingMs: silentMs }];
      const shares = [{ sidecar: `default/${name}`, ...NAMED, running, waiting: 1, silentMs }];
      const view = toControlPlaneView([answer('a', { missing }, { shares }), answer('b', {})]);
      return controlPlanePage(view, new URL('http://127.0.0.1:15592/')).slice(1, -1);
    };
    expect(linesOf('three', 60_000)).toContain(
      'default/three has been disconnected from a for 60 s, and still has leased shares. If it is dead: flyball forget default/three --control http://127.0.0.1:15592',
    );
    expect(linesOf('three', 59_999)).toContain('default/three has been disconnected from a for 60 s');
    expect(linesOf('three', 60_000, 0)).toContain('default/three has been disconnected from a for 60 s');
    expect(linesOf("$(x)'", 60_000)[0]).toContain("flyball forget 'default/$(x)'\\''' --control");
  });

  it('shows the hint about a disconnected sidecar first, even if a new owner has never seen that sidecar', () => {
    const missing = [1_000, 60_000].map((missingMs) => ({ ...IDENTITY, name: `s${missingMs}`, missingMs }));
    const view = toControlPlaneView([answer('a', { missing }), answer('b', { missing })]);
    expect(controlPlanePage(view, new URL('http://127.0.0.1:15592/'))[1]).toContain(
      'flyball forget default/s60000',
    );
    expect(controlPlanePage(view)[1]).toBe(
      'default/s60000 has been disconnected from a, b for 60 s, and still has leased shares. If it is dead: kubectl flyball doctor shows how to release them',
    );
  });

  it('truncates a long table to 15 rows and shows how many are omitted', () => {
    const limits = Array.from({ length: 20 }, () => LIMIT);
    expect(controlPlanePage(toControlPlaneView([answer('a', {}, { limits, omittedKeys: 2 })]))).toContain(
      'and 7 keys with lower usage',
    );
  });
});
