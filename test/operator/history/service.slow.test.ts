// The usage history of a service with 10,000 users, at the real size limits.

import { beforeEach, expect, it } from 'vitest';
import { DAY_MS, HOUR_MS } from '../../../core/common/time-units.ts';
import { DIMENSIONS, type HourSum } from '../../../core/history/hour-sum.ts';
import { HourSums } from '../../../core/history/hour-sums.ts';
import { spanAt } from '../../../core/history/time-span.ts';
import type { HistoryQuery } from '../../../core/history/usage-history.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { readUsage } from '../../../lib/wire/usage-message.ts';
import { foldJournal } from '../../../operator/history/journal-fold.ts';
import { UsageIntake } from '../../../operator/history/replica-history.ts';
import { StoredHistory } from '../../../operator/history/stored-history.ts';
import type { Store } from '../../../operator/store/store.ts';
import { UsageOutbox } from '../../../sidecar/control/usage-reporter.ts';
import { denialOf, serviceDay, sumOfUser, USERS } from '../../lib/history/service-day.ts';
import { answerOf, EVER, sorted } from '../../lib/history/sums.ts';
import { createMemoryStore } from '../store/memory-store.ts';

let store: Store;
let pods: number;
beforeEach(() => {
  [store, pods] = [createMemoryStore(createClock()), 0];
});

/** Reports the sums from a new sidecar, and compacts the journal. */
async function report(sums: readonly HourSum[], wallMs: number): Promise<void> {
  const taken = [...sums];
  const [outbox, intake] = [
    new UsageOutbox(() => taken.splice(0)),
    new UsageIntake(store, { wallMs: () => wallMs }),
  ];
  const sidecar = { namespace: 'default', instance: `pod-${++pods}` };
  for (let next = outbox.next(wallMs); next !== undefined; next = outbox.next(wallMs)) {
    const { seq } = next;
    intake.enqueue(sidecar, readUsage(next), () => outbox.stored(seq));
    await intake.write();
  }
  await foldJournal(store, wallMs);
}

async function reportDay(sums: readonly HourSum[]): Promise<void> {
  for (const [hourMs, own] of Map.groupBy(sums, (sum) => sum.hourMs)) await report(own, hourMs + HOUR_MS - 1);
}

const ask = async (query: HistoryQuery) => sorted(await new StoredHistory(store).query(query));

it("each customer's cost of a month is exact in every time zone, and the closed month never changes", async () => {
  const firstMs = Date.UTC(2026, 2, 30);
  const days = [0, 1, 2].map((day) => serviceDay(firstMs + day * DAY_MS, 7_000));
  for (const day of days) await reportDay(day);
  await foldJournal(store, Date.UTC(2026, 3, 4));
  const monthIn = (timeZone: string) => spanAt('month', { wallMs: firstMs, timeZone });
  for (const timeZone of ['UTC', 'America/Los_Angeles', 'Pacific/Auckland']) {
    const query = { ...monthIn(timeZone), by: ['labels', 'tags', 'agent'] } as const;
    expect(await ask(query)).toEqual(sorted(answerOf(days.flat(), query)));
  }
  const everything = { ...monthIn('America/Los_Angeles'), by: ['hourMs', ...DIMENSIONS] } as const;
  const closed = await ask(everything);
  await report([sumOfUser(1, { hourMs: firstMs + DAY_MS })], Date.UTC(2026, 3, 5));
  for (let day = 10; day < 60; day++) await reportDay([sumOfUser(1, { hourMs: firstMs + day * DAY_MS })]);
  expect(await ask(everything)).toEqual(closed);
});

it("yesterday's denial of each user is kept, even if all users were denied in one hour", async () => {
  const dayMs = Date.UTC(2026, 2, 10);
  const denials = Array.from({ length: USERS }, (_, user) => denialOf(user, dayMs));
  const calls = Array.from({ length: USERS }, (_, user) => sumOfUser(user, { hourMs: dayMs }));
  await report([...calls, ...denials], dayMs);
  await reportDay(serviceDay(dayMs));
  await foldJournal(store, dayMs + 3 * DAY_MS - 1);
  const query = { ...EVER, by: ['user', 'limit'], where: { reason: ['BUDGET_EXHAUSTED'] } } as const;
  expect(await ask(query)).toEqual(sorted(answerOf(denials, query)));
});

it('a day that is over keeps the users of its denials', async () => {
  const dayMs = Date.UTC(2026, 2, 10);
  const denials = Array.from({ length: 2_000 }, (_, user) => denialOf(user, dayMs + (user % 24) * HOUR_MS));
  await reportDay([...serviceDay(dayMs), ...denials]);
  await foldJournal(store, dayMs + 3 * DAY_MS);
  const query = { ...EVER, by: ['user', 'limit'], where: { reason: ['BUDGET_EXHAUSTED'] } } as const;
  expect(await ask(query)).toEqual(sorted(answerOf(denials, query)));
});

it("each customer's cost survives a day without a control plane", async () => {
  const [dayMs, buffer] = [Date.UTC(2026, 2, 10), new HourSums()];
  const sums = serviceDay(dayMs).sort((a, b) => a.hourMs - b.hourMs);
  for (const sum of sums) buffer.add(sum);
  await report(buffer.drain(), dayMs + DAY_MS);
  const query = { ...EVER, by: ['tags'] } as const;
  expect(await ask(query)).toEqual(sorted(answerOf(sums, query)));
});
