import { expect, it } from 'vitest';
import { NamespaceQuota } from '../../../operator/jobs/namespace-quota.ts';

function fill(quota: NamespaceQuota, namespace: string, entries: number, value = 'job'): void {
  for (let at = 0; at < entries; at++) quota.set(`${namespace}/${at}`, value);
}

it('counts a large entry as several entries, and stops counting a deleted one', () => {
  const quota = new NamespaceQuota();
  fill(quota, 'a', 1_024, 'x'.repeat(4 * 4_096));
  expect(quota.usedFraction('a/')).toBe(1);
  quota.delete('a/0');
  expect([quota.usedFraction('a/') < 1, quota.oldestOf('a/')]).toEqual([true, 'a/1']);
});

it("reserves some quota for a namespace when other namespaces have filled the cluster's quota", () => {
  const quota = new NamespaceQuota();
  for (const namespace of ['a', 'b']) fill(quota, namespace, 8_192);
  fill(quota, 'c', 255);
  expect(quota.usedFraction('c/')).toBeLessThan(1);
  fill(quota, 'c', 256);
  expect(quota.usedFraction('c/')).toBe(1);
});
