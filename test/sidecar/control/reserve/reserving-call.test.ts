import { expect, it } from 'vitest';
import { UNSENT } from '../../../../core/decide/settlement.ts';
import type { ReserveReply } from '../../../../core/lease/protocol/reserve-messages.ts';
import { ReservingCall } from '../../../../sidecar/control/reserve/reserving-call.ts';
import type { ShardClient } from '../../../../sidecar/control/reserve/shard-client.ts';
import { costOf, createCall, createRule } from '../../../core/sample-rules.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';

const rule = createRule({
  shape: { capacity: 1, limit: 1, windowMs: 1_000 },
  shared: true,
  maxWaitMs: 30_000,
});

/** A fake owner whose replies the test triggers. */
class Owner {
  readonly asked: number[] = [];
  readonly ended: unknown[] = [];
  #answer: (answer: ReserveReply) => void = () => undefined;

  get shardClient(): ShardClient {
    const reserve = (
      { maxHoldMs }: { readonly maxHoldMs: number },
      answer: (answer: ReserveReply) => void,
    ): number => {
      this.#answer = answer;
      return this.asked.push(maxHoldMs);
    };
    const end = (id: number, used: unknown): unknown => this.ended.push([id, used]);
    return { reserve, end, isLost: () => false } as unknown as ShardClient;
  }

  grant(): void {
    this.#answer({ kind: 'granted', id: this.asked.length, heldMs: 0, asOf: 1, limits: [] });
  }
}

it("cancels one owner's grant and requests it again after a long wait for a second owner", () => {
  const clock = new VirtualClock();
  const [quick, slow] = [new Owner(), new Owner()];
  const answers: string[] = [];
  new ReservingCall({
    clock,
    request: {
      call: createCall(),
      cost: costOf({ Requests: 1 }),
      metering: 'complete',
      hold: { maxHoldMs: 30_000 },
      callerHash: () => 1,
    },
    parts: [quick, slow].map(({ shardClient }) => ({ shardClient, rules: [rule] })),
    onReply: ({ kind }) => answers.push(kind),
    ended: () => undefined,
  });
  quick.grant();
  clock.advance(10_000);
  slow.grant();
  expect([answers, quick.ended, quick.asked]).toEqual([[], [[1, UNSENT]], [30_000, 20_000]]);
  quick.grant();
  expect([answers, slow.asked]).toEqual([['granted'], [30_000]]);
});

it('notifies the owner when the client will not retry a denied call', () => {
  const wanted: unknown[] = [];
  const shardClient = {
    reserve: (request: unknown) => wanted.push(request),
    isLost: () => false,
  } as unknown as ShardClient;
  new ReservingCall({
    clock: new VirtualClock(),
    request: {
      call: createCall(),
      cost: costOf({ Requests: 1 }),
      metering: 'complete',
      hold: { maxHoldMs: 30_000, prefersHold: true },
      callerHash: () => 1,
    },
    parts: [{ shardClient, rules: [rule] }],
    onReply: () => undefined,
    ended: () => undefined,
  });
  expect(wanted).toMatchObject([{ prefersHold: true }]);
});
