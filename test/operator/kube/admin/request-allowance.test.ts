import { expect, it } from 'vitest';
import { REQUEST_BYTES, RequestAllowance } from '../../../../operator/kube/admin/request-allowance.ts';

/** Sends requests until one is rejected. Returns the number accepted. */
function exhaust(allowance: RequestAllowance, userOf: (count: number) => string, nowMs = 0): number {
  let count = 0;
  for (; allowance.hasRoom(userOf(count), nowMs); count += 1) allowance.charge(userOf(count), REQUEST_BYTES);
  return count;
}

it("one namespace's service accounts cannot use up the overall per-minute request allowance", () => {
  const allowance = new RequestAllowance();
  expect(exhaust(allowance, (count) => `system:serviceaccount:team-a:${count}`)).toBe(128);
  expect(exhaust(allowance, (count) => `user-${count}`)).toBe(1_024 - 128);
  expect(exhaust(allowance, () => 'ann', 59_999)).toBe(0);
  expect(exhaust(allowance, () => 'ann', 60_000)).toBe(128);
});

it('denied requests of many users are bounded, and leave the quota of the others', () => {
  const allowance = new RequestAllowance();
  allowance.hasRoom('ann', 0);
  const kept = Array.from({ length: 2_000 }).filter((_, at) => allowance.chargeDenied(`stranger-${at}`));
  expect([kept.length, allowance.hasRoom('ann', 0)]).toEqual([1_024, true]);
});

it('a user whose denied requests are no longer kept still uses up their own quota', () => {
  const allowance = new RequestAllowance();
  allowance.hasRoom('ann', 0);
  for (let at = 0; at < 1_024; at++) allowance.chargeDenied(`stranger-${at}`);
  for (let at = 0; at < 128; at++) allowance.chargeDenied('mallory');
  expect([allowance.hasRoom('mallory', 0), allowance.hasRoom('ann', 0)]).toEqual([false, true]);
});
