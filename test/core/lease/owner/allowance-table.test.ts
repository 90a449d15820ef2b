import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { AllowanceTable } from '../../../../core/lease/owner/allowance-table.ts';
import { DISCONNECTED_AFTER, DISCONNECTION_STEP_MS } from '../../../../core/lease/protocol/safety.ts';

const IDS = ['A', 'B', 'C'];

type Step = { readonly id: string; readonly event: string; readonly validityMs: number };

/** For each sidecar, the replies that it may have applied. */
type Sent = Map<string, { readonly number: number; readonly untilMs: number }[]>;

const step = fc.record({
  id: fc.constantFrom(...IDS),
  event: fc.constantFrom('reply', 'acknowledge', 'remove', 'none'),
  validityMs: fc.constantFrom(1_500, 10_000, 30_000),
  afterMs: fc.oneof(fc.nat(100), fc.nat(10_000)),
});

function apply(table: AllowanceTable, sent: Sent, { id, event, validityMs }: Step, nowMs: number): void {
  const replies = sent.get(id);
  if (replies === undefined || event === 'acknowledge') {
    const last = replies?.slice(-1) ?? [];
    sent.set(id, last);
    table.report(
      id,
      { session: 1, acked: last[0]?.number ?? 0, allowance: 0, isIdle: false },
      undefined,
      nowMs,
    );
  } else if (event === 'reply') {
    const { number } = table.recordReply(id, 0, validityMs, nowMs);
    replies.push({ number, untilMs: nowMs + DISCONNECTED_AFTER * validityMs });
  } else if (event === 'remove') {
    table.remove(id);
    sent.delete(id);
  }
}

function check(table: AllowanceTable, sent: Sent, nowMs: number): void {
  for (const id of IDS) {
    const lateMs = nowMs - Math.min(...(sent.get(id) ?? []).map(({ untilMs }) => untilMs));
    if (lateMs < 0) expect(table.inUseOf(id)).toBeUndefined();
    if (lateMs >= DISCONNECTION_STEP_MS) expect(table.inUseOf(id)).toBeDefined();
  }
}

it('a sweep finds every sidecar whose first possible reply is about to expire, at most one step late', async () => {
  const property = fc.property(fc.array(step, { minLength: 40 }), (steps) => {
    const table = new AllowanceTable(1_000);
    const sent: Sent = new Map();
    let nowMs = 0;
    for (const { afterMs, ...each } of steps) {
      apply(table, sent, each, nowMs);
      nowMs += afterMs;
      table.sweep(nowMs);
      check(table, sent, nowMs);
    }
  });
  await fc.assert(property);
});
