import { expect, it } from 'vitest';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { AdminRequests } from '../../../../operator/kube/admin/admin-requests.ts';
import type { ApiRequest } from '../../../../operator/kube/api/api-connection.ts';
import { SILENT } from '../../../silent-log.ts';

it('old requests are all deleted, and are listed in small pages because each may be a megabyte', async () => {
  const stored = Array.from({ length: 100 }, (_, at) => ({
    metadata: { name: `usage-${at}`, creationTimestamp: '2020-01-01T00:00:00Z' },
  }));
  const [sizes, deleted]: [number[], string[]] = [[], []];
  const send = async ({ method, path, query }: ApiRequest) => {
    if (method === 'DELETE') return { count: deleted.push(path) };
    const from = Number(query?.continue ?? 0);
    const to = from + Number(query?.limit ?? stored.length);
    sizes.push(to - from);
    return { items: stored.slice(from, to), metadata: { continue: to < stored.length ? String(to) : '' } };
  };
  const parts = { client: { send }, clock: createClock(), log: SILENT, namespaces: () => [] };
  await new AdminRequests(parts).sweep();
  expect(Math.max(...sizes)).toBeLessThanOrEqual(16);
  expect(new Set(deleted).size).toBe(stored.length);
});
