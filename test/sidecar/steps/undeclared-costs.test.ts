// Calls that declare no cost, and report one only when they end.

import { describe, expect, it, onTestFinished } from 'vitest';
import { Outcome, Verdict } from '../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { sendCall } from '../../send-call.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { startControlled } from '../control/controlled.ts';
import { refused } from '../front-ends/grpc/limits-client.ts';
import { startWorld as startGrpc, TOOL } from '../front-ends/grpc/world.ts';
import { readUsed } from '../front-ends/http/books.ts';
import { chatBody } from '../front-ends/http/chat.ts';
import { type Governed, policyOf } from '../governed.ts';
import { start } from './model-tools/forms.ts';

const clock = useVirtualTime();

const dollars = (more = ''): string =>
  `{name: dollars, unit: USD, budget: {limit: "1.00", period: Total}${more}}`;

/** Runs a function as `limited()` does, and reports its cost. Returns `ran`, or the denial's body. */
async function run({ url }: Governed, costUsd: number, query = ''): Promise<string> {
  const reserved = await sendCall(`${url}/v1/reservations?tool=work${query}`);
  if (reserved.status !== 201) return reserved.text();
  const settle = `${url}/v1/reservations/${reserved.headers.get('reservation-id')}`;
  await sendCall(settle, { outcome: 'complete', costUsd });
  await reserved.text();
  return 'ran';
}

/** Tries twenty calls of $0.25, one after another, and returns the dollars that they spent. */
async function spend(governed: Governed): Promise<number> {
  let spentUsd = 0;
  for (let call = 0; call < 20; call++) if ((await run(governed, 0.25)) === 'ran') spentUsd += 0.25;
  return spentUsd;
}

describe('a function without a declared cost', () => {
  it.each([
    ['a budget', dollars(), 1],
    ['a strict budget', dollars(', reserve: Strict'), 1],
    ['a rate', '{name: dollars, unit: USD, rates: [{limit: "1.00", window: 700h}]}', 1],
    ['a budget for models', dollars(', match: {kinds: [LLM]}'), 5],
    ['a Shadow budget', dollars(', mode: Shadow'), 5],
  ])('spends the expected amount under %s', async (_limit, limit, spentUsd) => {
    expect(await spend(await start({ policies: policyOf([limit]) }))).toBe(spentUsd);
  });

  it('is told to declare a cost of 0 if it is free, and is then allowed', async () => {
    const governed = await start({ policies: policyOf([dollars()]) });
    await run(governed, 1.5);
    expect(await run(governed, 0)).toMatch(/If it is free, declare a cost of 0.*BUDGET_EXHAUSTED/s);
    expect(await run(governed, 0, '&costUsd=0')).toBe('ran');
  });

  it('does not wait for a running call that may spend the rest', async () => {
    const governed = await start({ policies: policyOf([dollars().replace('1.00', '0.001')]) });
    const slow = { 'x-provider-think-ms': '60000' };
    const running = sendCall(
      `${governed.openaiBaseUrl}/chat/completions`,
      chatBody({ model: 'gpt-4o' }),
      slow,
    );
    await idle();
    expect(await run(governed, 0)).toBe('ran');
    expect(governed.sidecar.openCalls).toBe(1);
    await (await running).text();
  });

  it('is denied if the budget is spent while it waits for a slot', async () => {
    const slot = '{name: slot, unit: Concurrency, max: 1, onLimit: {maxWait: 60s}}';
    const governed = await start({ policies: policyOf([dollars(), slot]) });
    const results = await Promise.all(Array.from({ length: 8 }, () => run(governed, 0.25)));
    expect(results.filter((result) => result === 'ran')).toHaveLength(4);
  });

  it.each([1, 12])('does not wait for %i long model calls of another sidecar', async (count) => {
    const control = new ControlWorld();
    onTestFinished(() => control.close());
    const { address } = await control.start(policyOf([dollars()]));
    const first = await startControlled([address], { workload: { pod: 'first' } });
    const second = await startControlled([address], { workload: { pod: 'second' } });
    await settled();
    const body = chatBody({ model: 'gpt-5', max_completion_tokens: 128_000 });
    const slow = () =>
      sendCall(`${first.openaiBaseUrl}/chat/completions`, body, { 'x-provider-think-ms': '20000' });
    const running = Promise.all(
      Array.from({ length: count }, () => slow().then((response) => response.text())),
    );
    await settled();
    const startMs = clock.nowMs();
    expect(await run(second, 0)).toBe('ran');
    expect(clock.nowMs() - startMs).toBeLessThan(2_000);
    await running;
  });

  it('is denied at every sidecar once a shared budget is spent, including a new one', async () => {
    const control = new ControlWorld();
    onTestFinished(() => control.close());
    const { address } = await control.start(policyOf([dollars()]));
    const first = await startControlled([address], { workload: { pod: 'first' } });
    await settled();
    expect(await spend(first)).toBe(1);
    const second = await startControlled([address], { workload: { pod: 'second' } });
    await settled();
    expect(await spend(second)).toBe(0);
    expect(await run(second, 0, '&costUsd=0')).toBe('ran');
  });
});

describe('a gRPC call without a declared cost', () => {
  it('is denied once the budget is spent, unless it declares a cost of 0', async () => {
    const { client } = await startGrpc(policyOf([dollars()]));
    const { reservationId } = await client.reserve({ call: TOOL });
    await client.settle({ reservationId, outcome: Outcome.COMPLETE, usage: { costMicros: 1_000_000n } });
    expect((await client.check({ call: TOOL })).verdict).toBe(Verdict.REFUSE);
    expect((await refused(client.reserve({ call: TOOL }))).details).toContain('declare a cost of 0');
    await client.reserve({ call: { ...TOOL, costMicros: 0n } });
  });

  it('is charged nothing if it reports no cost', async () => {
    const control = new ControlWorld();
    onTestFinished(() => control.close());
    const { address } = await control.start(policyOf([dollars()]));
    const world = await startGrpc(undefined, {
      settings: { control: { addresses: [address], isEncrypted: false } },
    });
    await settled();
    const { reservationId } = await world.client.reserve({ call: TOOL });
    await world.client.settle({ reservationId, outcome: Outcome.COMPLETE });
    await settled();
    expect(await readUsed(world)).toEqual({ dollars: 0 });
  });
});
