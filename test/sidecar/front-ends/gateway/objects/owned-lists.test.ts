// Lists in an account with as many objects as a gateway has room for.

import { describe, expect, it, onTestFinished } from 'vitest';
import { SharedCapacity } from '../../../../../core/common/caller-share.ts';
import { OwnedLists } from '../../../../../sidecar/front-ends/gateway/objects/lists/owned-lists.ts';
import type { OwnerStore } from '../../../../../sidecar/front-ends/gateway/objects/owner-store.ts';
import { Owners } from '../../../../../sidecar/front-ends/gateway/objects/owners.ts';
import type { Crossing } from '../../../../../sidecar/front-ends/http/boundary.ts';
import type { ObjectLife } from '../../../../../sidecar/front-ends/http/key-routes.ts';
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
  /** The positions of ann's objects in the list, which begins with the newest. All but these and `unowned` are ben's. */
  readonly own: readonly number[];
  readonly unowned?: readonly number[];
  readonly total?: number;
  readonly life?: ObjectLife;
  readonly secondsAt?: (position: number) => number;
};

/** Returns one replica's view of an account. `provider` changes how later requests are served. */
function open(api: Api, { own, unowned = [], total = TOTAL, life, secondsAt = (at) => 1e9 - at }: Account) {
  const [sizeName, cursorName] = api.parameters;
  const provider = {
    total,
    isValid: (_cursor: string) => true,
    fromOf: (cursor: string) => positionOf(cursor) + 1,
  };
  const clock = testClock();
  const stopped = new AbortController();
  onTestFinished(() => stopped.abort());
  const ownerAt = (at: number) => (unowned.includes(at) ? undefined : own.includes(at) ? 'ann' : 'ben');
  const store: Pick<OwnerStore, 'ownersOf'> = { ownersOf: async (keys) => keys.map(positionOf).map(ownerAt) };
  const lists = new OwnedLists(
    new Owners(store as OwnerStore, { clock, signal: stopped.signal, say: () => undefined }),
    clock,
  );
  const requestsMs: number[] = [];
  const objectAt = (at: number) => api.toObject(api.prefix + at, secondsAt(at));

  function respond({ searchParams: query }: URL): [number, object] {
    const [size, cursor] = [Number(query.get(sizeName) ?? PAGE), query.get(cursorName)];
    if (size > api.maxSize || (cursor !== null && !provider.isValid(cursor))) return [400, {}];
    const from = cursor === null ? 0 : provider.fromOf(cursor);
    const to = Math.min(provider.total, from + size);
    const body = api.toBody(
      range(from, to - from).map(objectAt),
      to < provider.total ? api.prefix + (to - 1) : undefined,
    );
    return [200, body];
  }
  const pass: Crossing['pass'] = ({ response }, { pathAndQuery }) => {
    requestsMs.push(clock.nowMs());
    const [status, body] = respond(new URL(pathAndQuery, 'http://provider'));
    response.begin(status, []);
    response.end(Buffer.from(JSON.stringify(body)));
  };

  const memory = new SharedCapacity(2 ** 26).shareOf('ann');

  /** Reads a user's list as an SDK does. */
  async function list(user = 'ann', filter = '') {
    const pages: number[][] = [];
    for (let cursor: string | undefined = ''; cursor !== undefined;) {
      const response = new BufferedResponse(memory, { overflowed: () => undefined, ended: () => undefined });
      const crossing = {
        caller: { user },
        upstream: { name: api.service, service: { name: api.service } },
        target: {
          path: api.path,
          pathAndQuery: `${api.path}?${filter}${cursor && `&${cursorName}=${cursor}`}`,
        },
        messages: { request: { method: 'GET' }, response, connection: { isOpen: true } },
        pass,
      };
      await lists.pass(crossing as unknown as Crossing, memory, life, async () => undefined);
      const body = JSON.parse(response.body.toString());
      const ids: string[] = (body.data ?? body.files).map(
        ({ id, name }: Record<string, string>) => id ?? name,
      );
      pages.push(ids.map(positionOf));
      const next = body.next_page ?? body.nextPageToken ?? (body.has_more ? ids.at(-1) : undefined);
      cursor = ids.length === 0 ? undefined : next;
    }
    return { pages, all: pages.flat(), requestsMs: requestsMs.splice(0) };
  }
  return { list, provider };
}

describe.each([
  ["OpenAI's files", openai('/v1/files', 'file-', 10_000), 20_000],
  ["OpenAI's batches", openai('/v1/batches', 'batch_', 100), 20_000],
  ["Anthropic's files", ANTHROPIC, 20_000],
  ["Gemini's files", GEMINI, TOTAL],
])('among very many of %s', (_, api, total) => {
  it('a caller gets only its own, in order, for few requests once a replica has read the list', async () => {
    const [own, unowned] = [
      [3, ...range(20, 25), ...range(total - 15, 14)],
      [...range(total / 2, 5_000), total - 1],
    ];
    const { list } = open(api, { own, unowned, total });
    const first = await list();
    expect(first.all).toEqual(own);
    expect(Math.max(...first.pages.map(({ length }) => length))).toBe(PAGE);
    const [again, other] = [await list(), await list('cy')];
    expect([again.all, other.all]).toEqual([own, []]);
    expect(again.requestsMs.length + other.requestsMs.length).toBeLessThan(50);
  });
});

describe('a list of batches, most of which are too old to have an owner', () => {
  function openBatches(own: readonly number[]) {
    const nowSeconds = Math.floor(testClock().wallMs() / 1_000);
    const unowned = [5, ...range(1_440, 2_000)].filter((at) => !own.includes(at));
    const secondsAt = (at: number) => nowSeconds - 3_600 * (at + 1);
    return open(openai('/v1/batches', 'batch_', 100), { own, unowned, total: 3_440, life: 'job', secondsAt });
  }

  it('shows the older ones that 0.7 has recorded without an end, and none without an owner', async () => {
    const own = [3, 200, 3_000];
    expect((await openBatches(own).list()).all).toEqual(own);
  });

  it('skips those without an owner once it has read them', async () => {
    const { list } = openBatches([3]);
    await list();
    expect((await list()).requestsMs.length).toBeLessThan(6);
  });
});

describe('a list that a replica has read before', () => {
  const account = { own: [0, 2_010], total: 3_000 };

  it('shows the objects that have since been added at its end', async () => {
    const { list, provider } = open(GEMINI, {
      ...account,
      own: [...account.own, 3_500],
      secondsAt: (at) => 1e9 + at,
    });
    await list();
    provider.total = 4_000;
    expect((await list()).all).toEqual([0, 2_010, 3_500]);
  });

  it("shows a batch's result once that has an owner", async () => {
    const api = {
      ...GEMINI,
      toObject: (id: string, at: number) => ({ ...GEMINI.toObject(id, at), source: 'GENERATED' }),
    };
    const unowned = [2_010];
    const { list } = open(api, { ...account, unowned });
    expect((await list()).all).toEqual([0]);
    unowned.pop();
    expect((await list()).all).toEqual([0, 2_010]);
  });

  it('is complete if its tokens have expired or moved', async () => {
    const { list, provider } = open(GEMINI, account);
    await list();
    let latest = 0;
    provider.isValid = (cursor) => positionOf(cursor) <= latest + 100;
    provider.fromOf = (cursor) => {
      latest = positionOf(cursor);
      return latest + 1;
    };
    expect((await list()).all).toEqual(account.own);

    const moved = open(GEMINI, account);
    await moved.list();
    let isMoved = true;
    moved.provider.fromOf = (cursor) => {
      const isJump = isMoved && positionOf(cursor) > 1_000;
      isMoved &&= !isJump;
      return positionOf(cursor) + (isJump ? 50 : 1);
    };
    expect((await moved.list()).all).toEqual(account.own);
  });

  it.each([
    ['it is not ordered by time', { secondsAt: (at: number) => 1e9 - (at % 7) }, ''],
    ['its objects are new', { secondsAt: () => 1e10 }, ''],
    ['it has a filter that an object may begin to match', {}, 'filter=done'],
  ])('is read again in full if %s', async (_, difference, filter) => {
    const { list } = open(GEMINI, { ...account, ...difference });
    const [first, again] = [await list('ann', filter), await list('ann', filter)];
    expect([again.all, again.requestsMs.length]).toEqual([account.own, first.requestsMs.length]);
  });
});

it('pages are read at a pace that spares the quota', async () => {
  const { all, requestsMs } = await open(GEMINI, { own: [0, 29_999], total: 30_000 }).list();
  expect(all).toEqual([0, 29_999]);
  expect(requestsMs.filter((ms) => ms < (requestsMs[0] ?? 0) + 60_000).length).toBeLessThan(250);
});
