import { expect, it } from 'vitest';
import type { ReplicaAdmin } from '../../../../lib/admin/admin.ts';
import { AdminRequests } from '../../../../operator/kube/admin/admin-requests.ts';
import type { ApiRequest } from '../../../../operator/kube/api/api-connection.ts';
import { SILENT } from '../../../silent-log.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';

const clock = useVirtualTime();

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
  const parts = { client: { send }, clock, log: SILENT, namespaces: () => [] };
  await new AdminRequests(parts).sweep();
  expect(Math.max(...sizes)).toBeLessThanOrEqual(16);
  expect(new Set(deleted).size).toBe(stored.length);
});

it('forged webhook calls cause a few list requests, and no permission check', async () => {
  const sent: ApiRequest[] = [];
  const send = async (request: ApiRequest) => ({ items: [], count: sent.push(request) });
  const requests = new AdminRequests({ client: { send }, clock, log: SILENT, namespaces: () => [] });
  requests.admin = {} as ReplicaAdmin; // No request runs.
  const forge = (_: unknown, at: number) => {
    const object = {
      metadata: { name: `stops-${'0'.repeat(32)}`, uid: `${at}` },
      spec: { path: '/v1/stops' },
    };
    return requests.admit({ object, userInfo: { username: `user-${at}` } });
  };
  const responses = Promise.all(Array.from({ length: 1_000 }, forge));
  await advance(60_000);
  expect(await responses).toEqual(Array(1_000).fill({}));
  expect(sent.filter(({ isMetadataOnly }) => !isMetadataOnly)).toEqual([]);
  expect(sent.length).toBeLessThan(16);
});
