import { randomUUID } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { preferredOwner, shardOf } from '../../../core/lease/protocol/shard.ts';
import { listBlocked } from '../../../core/page/blocked.ts';
import { runToCompletion } from '../../../lib/runtime/slices.ts';
import { toUsageMessageInSteps } from '../../../lib/wire/usage-message.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { advance, idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { EVER, START_MS, sumOf } from '../history/sample-sums.ts';
import { ControlClient } from '../sidecars/control-client.ts';

useVirtualTime();

let world: ControlWorld;
beforeEach(() => {
  world = new ControlWorld();
});
afterEach(() => world.close());

const REPLICAS = ['replica-1', 'replica-2'];
const named = (name: string, rest = ''): string =>
  policyOf(['{name: calls, unit: Requests, rates: [{limit: 2, window: 744h}]}'], rest).replace(
    'name: test',
    `name: ${name}`,
  );
const stateOf = (replica: WorldReplica) => () => replica.pageSource.state();

/** A scripted sidecar. */
function greet(address: string): ControlClient {
  const client = new ControlClient(address);
  onTestFinished(() => client.close());
  client.hello();
  return client;
}

describe('the web UI state', () => {
  it('includes the limits of both replicas and the agents of all sidecars, on every replica', async () => {
    const names = REPLICAS.map((replica) =>
      [...'abcdefghijklmnop'].find(
        (policy) => preferredOwner(shardOf({ namespace: 'default', policy }), REPLICAS) === replica,
      ),
    );
    const policies = names.map((name) => named(name ?? '')).join('---\n');
    const replicas = [await world.start(policies), await world.start(policies)];
    for (const replica of replicas) {
      await idle();
      expect((await replica.shares()).limits).toHaveLength(1);
    }
    const addresses = replicas.map(({ address }) => address);
    const sidecars = await Promise.all(
      ['one', 'two'].map((pod) => startControlled(addresses, { workload: { pod } })),
    );
    for (const sidecar of sidecars)
      await until(
        () => call(sidecar),
        ({ status }) => status === 429,
      );
    expect(world.keys.read('/flyball/v1/page/').entries).toEqual([]);
    for (const replica of replicas) {
      await settled();
      const state = await stateOf(replica)();
      expect(state.limits.filter(({ usedPercent }) => usedPercent > 0)).toHaveLength(2);
      expect(state.agents[0]?.decisions.filter(({ violation }) => violation).length).toBeGreaterThanOrEqual(
        2,
      );
      expect(state.limits.map(({ policy }) => policy).sort()).toEqual(
        names.map((name) => `default/${name}`).sort(),
      );
      expect(state.agents).toMatchObject([{ namespace: 'default', agent: 'agent' }]);
    }
  });

  it("shows a budget's spending rate on both its owner and the other replica", async () => {
    const policy = policyOf(['{name: all, unit: Requests, per: [agent], budget: {limit: 5, period: Total}}']);
    const replicas = [await world.start(policy), await world.start(policy)];
    const sidecar = await startControlled(replicas.map(({ address }) => address));
    for (const replica of replicas) {
      await idle();
      expect((await stateOf(replica)()).limits).toHaveLength(1);
    }
    for (let calls = 0; calls < 3; calls++) await call(sidecar);
    for (const replica of replicas) {
      await advance(2_100);
      const { limits } = await stateOf(replica)();
      expect(limits[0]?.stepsPerMinute).toBe(3);
      expect(limits).toMatchObject([{ per: ['agent'], key: { agent: 'agent' } }]);
    }
  });

  it('shows a sidecar as silent while it sends no reports or is disconnected, and as behind while it has older policies', async () => {
    const replica = await world.start(named('test'));
    await startControlled([replica.address]);
    const other = greet(replica.address);
    const counts = async (): Promise<string> => JSON.stringify((await replica.pageSource.state()).sidecars);
    await advance(200);
    expect(await counts()).toBe('{"connected":1,"silent":1,"behind":0}');
    other.say({ case: 'activity', value: { agents: '[]' } });
    await idle();
    expect(await counts()).toBe('{"connected":2,"silent":0,"behind":1}');
    other.close();
    await idle();
    expect(await counts()).toBe('{"connected":1,"silent":1,"behind":0}');
    await idle();
    expect((await stateOf(replica)()).sidecarsIn?.get('default')?.silent).toBe(1);
  });

  it('includes manual stops, and policy stops for the agents that they select', async () => {
    const selected = named('some', '  selector: {matchLabels: {team: a}}\n  stops: [{allCalls: true}]\n');
    const replica = await world.start(`${selected}---\n${named('all', '  stops: [{user: ben}]\n')}`);
    const act = { kind: 'stop', by: 'ann', atMs: 0, untilMs: Number.POSITIVE_INFINITY, reason: '' } as const;
    expect(await replica.pageSource.stop({ ...act, target: { agent: 'other' } })).toEqual({
      outcome: 'done',
      unmatched: true,
      reach: { unit: 'sidecar', total: 0, missed: [] },
    });
    for (const team of ['a', 'b']) {
      const options = {
        settings: { labels: new Map([['team', team]]) },
        workload: { agent: `of-${team}`, pod: team },
      };
      await call(await startControlled([replica.address], options));
    }
    await settled();
    const blocked = listBlocked(await stateOf(replica)(), { wallMs: Date.now(), timeZone: 'UTC' });
    expect(blocked.map(({ target, agents }) => [target, agents.map(({ name }) => name)])).toEqual([
      ['namespace default', ['of-a']],
      ['other', []],
      ['user ben', []],
    ]);
  });
});

describe('the web UI history', () => {
  it('counts a report sent to two replicas once, and ignores an invalid one', async () => {
    const replicas = [await world.start(named('test')), await world.start(named('test'))];
    for (const { address } of replicas) {
      const client = greet(address);
      client.say({ case: 'usage', value: runToCompletion(toUsageMessageInSteps(1, [sumOf()], START_MS)) });
      await client.hear('usageStored');
      client.say({ case: 'usage', value: { seq: 2n, sums: '[[1]]' } });
      expect((await client.ended).details).toBe('usage.sums: agent must be a string');
    }
    for (const { pageSource } of replicas)
      expect(await pageSource.history.query({ ...EVER, by: ['namespace'] })).toMatchObject([
        { namespace: 'default', calls: 1 },
      ]);
  });

  it('includes the calls of a sidecar that stops before its next report is due', async () => {
    const replica = await world.start(named('test').replace('limit: 2', 'limit: 1000000'));
    // On a stalled machine, a sidecar may exit before its report arrives.
    const callOnce = async () => {
      const governed = await startControlled([replica.address], { workload: { pod: randomUUID() } });
      await call(governed);
      await governed.close();
      return replica.pageSource.history.query({ ...EVER, by: [] });
    };
    await until(callOnce, ({ length }) => length === 1);
  });
});

describe('web UI actions', () => {
  it('keep the first verdict on a request', async () => {
    const { address, pageSource } = await world.start(named('test'));
    const client = greet(address);
    const question = {
      namespace: 'default',
      agent: 'coder',
      user: 'ann',
      policy: 'default/test',
      what: 'pay',
      digest: 'd',
      shown: '',
    };
    client.say({
      case: 'approvalRequest',
      value: { number: 1, claim: randomUUID(), question: JSON.stringify(question) },
    });
    const { id } = await client.hear('approvalReply');
    expect((await pageSource.state()).approvals).toMatchObject([{ id }]);
    await pageSource.answer({ id, isYes: true, by: 'ann' });
    expect(await pageSource.answer({ id, isYes: false, by: 'ben' }, true)).toMatchObject({
      outcome: 'unchanged',
    });
    expect((await pageSource.actions()).answers).toMatchObject([{ by: 'ann' }]);
  });

  it('show who created, changed and deleted each policy', async () => {
    const replica = await world.start(named('first'));
    const edits = async () => (await replica.pageSource.actions()).policies;
    await idle();
    expect(await edits()).toHaveLength(1);
    replica.edit(named('first', '  mode: Shadow\n'));
    await idle();
    expect(await edits()).toHaveLength(2);
    replica.edit(named('second'));
    await idle();
    const all = await edits();
    expect(all).toHaveLength(4);
    expect(
      all.map(({ revision, by, change, policy }) => `${revision} ${by} ${change} ${policy}`).sort(),
    ).toEqual([
      ...['1 tester created default/first', '2 tester changed default/first'],
      ...['3 tester created default/second', '3 tester deleted default/first'],
    ]);
  });
});
