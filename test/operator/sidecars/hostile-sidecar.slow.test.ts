import { create } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createRequestCost } from '../../../core/call/cost.ts';
import type { SidecarReport } from '../../../core/lease/protocol/reserve-messages.ts';
import { shardOf } from '../../../core/lease/protocol/shard.ts';
import { toSharedCall } from '../../../core/lease/protocol/shared-call.ts';
import { readReply } from '../../../lib/wire/reply-message.ts';
import { toReportMessage } from '../../../lib/wire/report-message.ts';
import { AskEndSchema, ShardReportSchema } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { createCall } from '../../core/sample-rules.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { ControlClient } from './control-client.ts';

const SHARD = shardOf({ namespace: 'default', policy: 'test' });
const RULE = 'RateLimitPolicy/default/test/calls/Requests//3600000';
const LIMIT = '{name: calls, unit: Requests, rates: [{limit: 10, window: 1h}]}';

let world: ControlWorld;
let replica: WorldReplica;
const clients: ControlClient[] = [];
beforeEach(async () => {
  world = new ControlWorld();
  replica = await world.start(policyOf([LIMIT]));
});
afterEach(async () => {
  for (const client of clients.splice(0)) client.close();
  await world.close();
});

function connect(): ControlClient {
  const client = new ControlClient(replica.address);
  clients.push(client);
  return client;
}

async function join(instance: string): Promise<ControlClient> {
  const client = connect();
  client.hello({ instance, name: instance });
  await client.hear('owners', ({ shards }) => shards.length === 64);
  return client;
}

const NOTHING: SidecarReport = {
  shard: SHARD,
  epoch: 0,
  session: 0,
  seq: 1,
  revision: 1,
  decided: [],
  endedBelow: 1,
  reserveRequests: [],
  ends: [],
  progress: [],
  shares: [],
  equalAllowances: [],
  hasReportedRunning: true,
  leaving: false,
};

const NO_ALLOWANCE = { session: 1, acked: 0, allowance: 0, isIdle: false, silentMs: 0, spentBefore: 0 };

function askOf(id: number, pod: string): SidecarReport['reserveRequests'][number] {
  return {
    id,
    rules: [RULE],
    cost: createRequestCost(),
    metering: 'complete',
    call: createCall({ tenant: 'default', pod }),
    maxHoldMs: 0,
    callerHash: 1,
    isRunning: false,
  };
}

/** Reports like a well-behaved sidecar, using the epoch and session that it received. */
async function adopt(client: ControlClient): Promise<Pick<SidecarReport, 'epoch' | 'session'>> {
  client.say({ case: 'report', value: toReportMessage(NOTHING) });
  const { epoch, session } = readReply(await client.hear('reply'));
  return { epoch, session };
}

/** The value of a metric, by its name and labels. */
const count = async (metric: string): Promise<number> => {
  const text = await (await fetch(`http://127.0.0.1:${replica.healthPort}/metrics`)).text();
  const line = text.split('\n').find((each) => each.startsWith(`${metric} `));
  return Number(line?.split(' ')[1]);
};
const errors = (): Promise<number> => count('flyball_control_protocol_errors_total');

describe('a sidecar that violates the protocol receives an error and has its stream closed', () => {
  it.each<[string, (client: ControlClient) => void, string]>([
    [
      'sends a report before its hello',
      (client) => client.say({ case: 'report', value: {} }),
      'hello must be the first message',
    ],
    ['sends a hello without a name', (client) => client.hello({ name: '' }), 'hello.name'],
    ['sends a hello with a line break', (client) => client.hello({ agent: 'a\nb' }), 'hello.agent'],
  ])('when it %s', async (_what, act, text) => {
    const client = connect();
    act(client);
    expect(await client.ended).toMatchObject({
      code: status.INVALID_ARGUMENT,
      details: expect.stringContaining(text),
    });
    expect(await errors()).toBe(1);
  });

  it.each<[string, (client: ControlClient) => void, string]>([
    ['sends two hellos', (client) => client.hello(), 'received a duplicate hello'],
    [
      'reports too many ended calls',
      (client) => {
        const ends = Array(10_000).fill(create(AskEndSchema, { id: 1n }));
        client.say({ case: 'report', value: create(ShardReportSchema, { seq: 1n, ends }) });
      },
      'report has too many entries',
    ],
    [
      'sends an oversized report',
      (client) => {
        const ends = Array(7_000).fill(create(AskEndSchema, { id: 1n, used: Array(9).fill(1) }));
        client.say({ case: 'report', value: create(ShardReportSchema, { seq: 1n, ends }) });
      },
      'larger than max',
    ],
    [
      'reports negative numbers',
      (client) => client.say({ case: 'report', value: create(ShardReportSchema, { seq: 1n, epoch: -1n }) }),
      'epoch',
    ],
  ])('when it %s', async (_what, act, text) => {
    const client = await join('bad');
    act(client);
    expect((await client.ended).details).toContain(text);
  });
});

describe('a sidecar cannot impersonate another', () => {
  const foreign = 'RateLimitPolicy/other/shared/calls/Requests//60000';
  const call = {
    ...toSharedCall(createCall({ tenant: 'default', pod: 'thief' }), []),
    keys: {},
    rules: [RULE],
  };
  it.each([
    ["another pod's share", { shares: [{ call: { ...call, pod: 'other' } }] }],
    ["another namespace's slots", { slotShares: [{ call: { ...call, rules: [foreign] } }] }],
    ["another namespace's share", { shares: [{ call: { ...call, rules: [foreign] } }] }],
    ["another namespace's equal allowance", { equalParts: [{ rule: foreign }] }],
  ])('in a report of %s', async (_what, said) => {
    const client = await join('thief');
    client.say({ case: 'report', value: create(ShardReportSchema, { seq: 1n, ...said }) });
    expect((await client.ended).code).toBe(status.PERMISSION_DENIED);
  });

  it.each([
    ['from another tenant', { tenant: 'other', pod: 'thief' }],
    ['from another pod', { tenant: 'default', pod: 'other' }],
  ])('in reserve requests for calls %s', async (_what, call) => {
    const client = await join('thief');
    const asks = [{ ...askOf(1, ''), call: createCall(call) }];
    client.say({
      case: 'report',
      value: toReportMessage({ ...NOTHING, ...(await adopt(client)), seq: 2, reserveRequests: asks }),
    });
    expect(await client.ended).toMatchObject({
      code: status.PERMISSION_DENIED,
      details: `sidecar default/thief reported a call that belongs to ${call.tenant}/${call.pod}`,
    });
  });

  it.each([
    ['asks', (rule: string) => ({ reserveRequests: [{ ...askOf(1, 'thief'), rules: [rule] }] })],
    ['fallback allowances', (rule: string) => ({ equalAllowances: [{ ...NO_ALLOWANCE, rule }] })],
  ])("by naming another namespace's limits in the %s of a report", async (_what, report) => {
    const client = await join('thief');
    const said = {
      ...NOTHING,
      ...(await adopt(client)),
      seq: 2,
      ...report(RULE.replace('default', 'other')),
    };
    client.say({ case: 'report', value: toReportMessage(said) });
    expect(await client.ended).toMatchObject({
      code: status.PERMISSION_DENIED,
      details: 'sidecar default/thief reported a limit that belongs to namespace other',
    });
  });

  it('by using its instance id', async () => {
    const victim = await join('victim');
    const thief = connect();
    thief.hello({ instance: 'victim', name: 'thief' });
    expect((await thief.ended).code).toBe(status.PERMISSION_DENIED);
    await adopt(victim);
  });
});

describe('a sidecar', () => {
  it('gets no grants for a wrong epoch, a wrong session or a duplicate report', async () => {
    const client = await join('liar');
    const adopted = await adopt(client);
    const asks = [askOf(1, 'liar')];
    for (const wrong of [{ epoch: adopted.epoch + 1 }, { session: adopted.session + 1 }])
      client.say({
        case: 'report',
        value: toReportMessage({ ...NOTHING, ...adopted, ...wrong, seq: 9, reserveRequests: asks }),
      });
    const report = toReportMessage({ ...NOTHING, ...adopted, seq: 2, reserveRequests: asks });
    for (let i = 0; i < 50; i++) client.say({ case: 'report', value: report });
    await client.hear('reply', ({ answers }) => answers.length > 0);
    const next = toReportMessage({
      ...NOTHING,
      ...adopted,
      seq: 3,
      decided: [1],
      reserveRequests: [askOf(2, 'liar')],
    });
    client.say({ case: 'report', value: next });
    const { answers } = await client.hear('reply', (reply) => reply.answers.some(({ id }) => id === 2n));
    // 10 calls an hour: one was charged before this one.
    expect(answers[0]?.limits[0]?.remaining).toBe(8);
  });

  it('does not delay others by flooding a replica without reading replies', async () => {
    const flood = await join('flood');
    flood.pause();
    const report = toReportMessage({
      ...NOTHING,
      reserveRequests: Array.from({ length: 100 }, (_, i) => askOf(i + 1, 'flood')),
    });
    const reports = 3_000;
    for (let i = 0; i < reports; i++) flood.say({ case: 'report', value: report });
    await adopt(await join('good'));
    // The count would be much higher if this report had queued behind the flood.
    expect(await count('flyball_control_reports_total{outcome="taken"}')).toBeLessThan(reports / 10);
  });

  it('does not lock out others by sending very long policy errors', async () => {
    const liar = await join('liar');
    await adopt(liar);
    liar.say({ case: 'policiesApplied', value: { revision: 1n, problem: '\0'.repeat(400_000) } });
    await until(replica.view, ({ sidecars }) => sidecars.length > 0);
    await adopt(await join('good'));
  });

  it('keeps only its two newest streams if it keeps opening more', async () => {
    const [first] = [await join('many'), await join('many'), await join('many')];
    expect(await first.ended).toMatchObject({ code: status.UNAVAILABLE });
  });

  it('is eventually rejected if it restarts repeatedly', async () => {
    const ends = Array.from({ length: 33 }, (_, i) => {
      const client = connect();
      client.hello({ instance: `run ${i}`, name: 'flood' });
      return client.ended;
    });
    expect((await Promise.race(ends)).code).toBe(status.RESOURCE_EXHAUSTED);
    await adopt(await join('good'));
  });
});
