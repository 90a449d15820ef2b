// Lists in an account with as many objects as a gateway has room for.

import { describe, expect, it, onTestFinished } from 'vitest';
import { SharedCapacity } from '../../../../../core/common/caller-share.ts';
import { OwnedLists } from '../../../../../sidecar/front-ends/gateway/objects/lists/owned-lists.ts';
import type { OwnerStore } from '../../../../../sidecar/front-ends/gateway/objects/owner-store.ts';
import { Owners } from '../../../../../sidecar/front-ends/gateway/objects/owners.ts';
import type { Crossing } from '../../../../../sidecar/front-ends/http/boundary.ts';
import { BufferedResponse } from '../../../../../sidecar/transport/buffered-response.ts';
import { testClock } from '../../../../time/test-clock.ts';
import { useVirtualTime } from '../../../../time/virtual-time.ts';

useVirtualTime();

const TOTAL = 100_000;
const PAGE = 10;

type Api = {
  readonly service: string;
  readonly path: string;
  readonly prefix: string;
  readonly maxSize: number;
  readonly parameters: readonly [size: string, cursor: string];
  toObject(id: string, seconds: number): object;
  /** `last` is the id of the page's last object, if more follow. */
  toBody(items: object[], last: string | undefined): object;
};

const openai = (path: string, prefix: string, maxSize: number): Api => ({
  service: 'openai',
  path,
  prefix,
  maxSize,
  parameters: ['limit', 'after'],
  toObject: (id, seconds) => ({ id, object: 'a', created_at: seconds }),
  toBody: (data, last) => ({ data, has_more: last !== undefined }),
});
const GEMINI: Api = {
  service: 'gemini',
  path: '/v1beta/files',
  prefix: 'f',
  maxSize: 100,
  parameters: ['pageSize', 'pageToken'],
  toObject: (id, seconds) => ({
    name: `files/${id}`,
    source: 'UPLOADED',
    createTime: new Date(seconds * 1_000),
  }),
  toBody: (files, nextPageToken) => ({ files, nextPageToken }),
};
const ANTHROPIC: Api = {
  service: 'anthropic',
  path: '/v1/files',
  prefix: 'file_',
  maxSize: 1_000,
  parameters: ['limit', 'page'],
  toObject: (id, seconds) => ({ id, created_at: new Date(seconds * 1_000) }),
  toBody: (data, last) => ({ data, next_page: last ?? null }),
};

const range = (from: number, length: number) => Array.from({ length }, (_, at) => from + at);
const positionOf = (text: string) => Number(/\d+$/.exec(text)?.[0]);

type Account = {
  /** The positions of ann's objects in the list, which begins with the newest. All others are ben's. */
  readonly own: readonly number[];
  readonly total?: number;
  readonly deleted?: readonly number[];
  readonly hasIndex?: boolean;
  readonly secondsAt?: (position: number) => number;
};

/** Reads ann's list as an SDK does. */
async function list(api: Api, account: Account) {
  const { own, total = TOTAL, deleted = [], hasIndex = true, secondsAt = (at) => 1e9 - at } = account;
  const [sizeName, cursorName] = api.parameters;
  const clock = testClock();
  const stopped = new AbortController();
  onTestFinished(() => stopped.abort());
  const store: Pick<OwnerStore, 'ownersOf' | 'keysOf'> = {
    ownersOf: async (keys) => keys.map((key) => (own.includes(positionOf(key)) ? 'ann' : 'ben')),
    keysOf: (_) =>
      hasIndex ? Promise.resolve(['vs_1', ...own.map((at) => api.prefix + at)]) : Promise.reject(new Error()),
  };
  const lists = new OwnedLists(
    new Owners(store as OwnerStore, { clock, signal: stopped.signal, say: () => undefined }),
    clock,
  );
  const requestsMs: number[] = [];
  const objectAt = (at: number) => api.toObject(api.prefix + at, secondsAt(at));

  function respondWithObject(path: string): [number, object] {
    const at = positionOf(path);
    return path.includes('vs_') || deleted.includes(at) ? [404, {}] : [200, objectAt(at)];
  }
  function respond({ pathname, searchParams: query }: URL): [number, object] {
    if (pathname !== api.path) return respondWithObject(pathname);
    const size = Number(query.get(sizeName) ?? PAGE);
    const from = query.has(cursorName) ? positionOf(query.get(cursorName) ?? '') + 1 : 0;
    const to = Math.min(total, from + size);
    const body = api.toBody(
      range(from, to - from).map(objectAt),
      to < total ? api.prefix + (to - 1) : undefined,
    );
    return size > api.maxSize ? [400, {}] : [200, body];
  }
  const pass: Crossing['pass'] = ({ response }, { pathAndQuery }) => {
    requestsMs.push(clock.nowMs());
    const [status, body] = respond(new URL(pathAndQuery, 'http://provider'));
    response.begin(status, []);
    response.end(Buffer.from(JSON.stringify(body)));
  };

  const memory = new SharedCapacity(2 ** 26).shareOf('ann');
  const pages: number[][] = [];
  for (let cursor: string | undefined = ''; cursor !== undefined;) {
    const response = new BufferedResponse(memory, { overflowed: () => undefined, ended: () => undefined });
    const crossing = {
      caller: { user: 'ann' },
      upstream: { name: api.service, service: { name: api.service } },
      target: { path: api.path, pathAndQuery: api.path + (cursor && `?${cursorName}=${cursor}`) },
      messages: { request: { method: 'GET' }, response, connection: { isOpen: true } },
      pass,
    };
    await lists.pass(crossing as unknown as Crossing, memory);
    const body = JSON.parse(response.body.toString());
    const ids: string[] = (body.data ?? body.files).map(({ id, name }: Record<string, string>) => id ?? name);
    pages.push(ids.map(positionOf));
    const next = body.next_page ?? body.nextPageToken ?? (body.has_more ? ids.at(-1) : undefined);
    cursor = ids.length === 0 ? undefined : next;
  }
  return { pages, requestsMs };
}

describe.each([
  ["OpenAI's files", openai('/v1/files', 'file-', 10_000)],
  ["OpenAI's batches", openai('/v1/batches', 'batch_', 100)],
  ["Anthropic's files", ANTHROPIC],
  ["Gemini's files", GEMINI],
])('among 100,000 of %s', (_, api) => {
  it('a caller gets all of its own, in order and in pages of its size, for few requests', async () => {
    const own = [3, ...range(20, 25), ...range(TOTAL - 15, 15)];
    const { pages, requestsMs } = await list(api, { own });
    expect(pages.flat()).toEqual(own);
    expect(Math.max(...pages.map(({ length }) => length))).toBe(PAGE);
    expect(requestsMs.length).toBeLessThan(50);
  });
});

describe('objects that are fetched by id', () => {
  it('do not end the list if a whole page of them has been deleted', async () => {
    const own = range(90_000, 25);
    expect((await list(GEMINI, { own, deleted: own.slice(0, 20) })).pages.flat()).toEqual(own.slice(20));
  });

  it('appear once each, even if several were created in the same second', async () => {
    const own = [...range(90_000, 24), 95_000];
    const secondsAt = (at: number) => 1e9 - Math.floor(at / 4);
    const { pages } = await list(openai('/v1/batches', 'batch_', 100), { own, secondsAt });
    expect(pages.flat().toSorted()).toEqual(own);
  });
});

it.each([
  ['the store has no index', { hasIndex: false }],
  ['the list is not ordered by time', { secondsAt: (at: number) => 1e9 - (at % 300) }],
])('if %s, all pages are read, at a pace that spares the quota', async (_, account) => {
  const { pages, requestsMs } = await list(GEMINI, { own: [0, 29_999], total: 30_000, ...account });
  expect(pages.flat()).toEqual([0, 29_999]);
  expect(requestsMs.filter((ms) => ms < (requestsMs[0] ?? 0) + 60_000).length).toBeLessThan(250);
});
