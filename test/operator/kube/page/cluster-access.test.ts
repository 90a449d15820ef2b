// Signing in, in virtual time, with a fake API server. For a real one, see
// test/operator/kube/api-server/page.system.test.ts.

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { beforeEach, describe, expect, it } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { HOUR_MS } from '../../../../core/common/time-units.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import type { ApiRequest } from '../../../../operator/kube/api/api-connection.ts';
import type { Resource } from '../../../../operator/kube/api/resource.ts';
import { createClusterPage } from '../../../../operator/kube/page/cluster-page.ts';
import {
  LINKS_PATH,
  type LinkReply,
  type LinkRequest,
  MAX_LINK_MS,
  REVOKE_PATH,
} from '../../../../operator/kube/page/link-request.ts';
import { checkRights } from '../../../../operator/kube/rights.ts';
import type { ReplicaPage } from '../../../../operator/page/replica-page.ts';
import type { Store } from '../../../../operator/store/store.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { createMemoryStore } from '../../store/memory-store.ts';

const PUBLIC = new URL('https://flyball.example.com');

let clock: VirtualClock;
let namespaces: string[];
let secrets: string[];
/** `USER VERB RESOURCE NAMESPACE`, with `*` for every namespace. */
let grants: Set<string>;
/** Users by token. */
let tokens: Map<string, Resource>;
let reviews: { tokens: number; rights: number };
let failure: Problem | undefined;
let logged: string;
let store: Store;
let page: ReplicaPage;

async function send({ path, body }: ApiRequest): Promise<Resource> {
  const { token, user, resourceAttributes } = mapOf(body?.spec);
  const isToken = path.endsWith('/tokenreviews');
  reviews[isToken ? 'tokens' : 'rights'] += 1;
  if (failure !== undefined) throw failure;
  if (isToken)
    return { status: { authenticated: tokens.has(String(token)), user: tokens.get(String(token)) } };
  const { verb, resource, namespace } = mapOf(resourceAttributes);
  return {
    status: { allowed: ['*', namespace].some((at) => grants.has(`${user} ${verb} ${resource} ${at}`)) },
  };
}

function startReplica(): ReplicaPage {
  const note = (...said: unknown[]): void => {
    logged += JSON.stringify(said);
  };
  const log = { debug: note, info: note, warn: note, error: note };
  return createClusterPage(
    { page: { host: '*', port: 0 }, pageUrl: PUBLIC },
    { client: { send }, clock, store, log, secrets: () => secrets, namespaces: () => namespaces },
  ) as ReplicaPage;
}

function grant(user: string, verbs: string, ...places: string[]): void {
  for (const verb of verbs.split(' '))
    for (const place of places) grants.add(`${user} ${verb} ratelimitpolicies ${place}`);
}

beforeEach(() => {
  clock = new VirtualClock(1_800_000_000_000);
  [logged, failure] = ['', undefined];
  [namespaces, secrets, grants] = [['a', 'b', 'c'], ['secret'], new Set()];
  tokens = new Map([['token-of-ann', { username: 'ann' }]]);
  reviews = { tokens: 0, rights: 0 };
  store = createMemoryStore(clock);
  page = startReplica();
  grant('ann', 'list', 'a', 'b');
  grant('ann', 'update', 'a', 'c');
});

const requestWith = (headers: IncomingHttpHeaders) => ({ headers }) as IncomingMessage;
const bearer = (token: string) => requestWith({ authorization: `Bearer ${token}` });
const see = (token: string, at = page) => at.access.viewer(bearer(token));
const ANN = { name: 'ann', reads: new Set(['a', 'b']), acts: new Set(['a']) };

const signIn = async (token: string | undefined, headers = {}) =>
  page.access.signIn?.(requestWith(headers), token);
const cookieOf = async (token: string) => String(await signIn(token)).split(';')[0];

async function askForLink(more: Partial<LinkRequest> = {}): Promise<LinkReply> {
  const request = JSON.stringify({ maker: { username: 'ann' }, mayAct: false, lastsMs: HOUR_MS, ...more });
  return (await page.routes?.actions?.[LINKS_PATH]?.(new URLSearchParams({ request }))) as LinkReply;
}

async function makeLink(more: Partial<LinkRequest> = {}): Promise<string> {
  const reply = await askForLink(more);
  if (reply.kind === 'denied') throw new Error(reply.detail);
  return reply.token;
}

it("an operator does not start if it may not review other users' permissions", async () => {
  const client = {
    send: async ({ body }: ApiRequest) => ({
      status: { allowed: mapOf(mapOf(body?.spec).resourceAttributes).resource !== 'subjectaccessreviews' },
    }),
  };
  const installed = { namespace: 'flyball', service: 'flyball', ownEtcd: undefined };
  await expect(checkRights(client, installed)).rejects.toThrow('may not create subjectaccessreviews');
});

describe('a user with a token', () => {
  it('can view the namespaces where they may list policies, and act where they may also update them', async () => {
    expect(await see('token-of-ann')).toEqual(ANN);
  });

  it('sees cluster-scoped data only with permission for cluster policies', async () => {
    grant('ann', 'list', '*');
    expect(await see('token-of-ann')).toMatchObject({ reads: new Set(namespaces) });
    grants.add('ann list clusterratelimitpolicies *');
    clock.advance(30_000);
    expect(await see('token-of-ann')).toMatchObject({ reads: 'all', acts: new Set(['a', 'c']) });
  });

  it('loses a revoked permission or token within 30 s, even with a cookie', async () => {
    const request = requestWith({ cookie: `other=1; ${await cookieOf('token-of-ann')}` });
    grants.delete('ann list ratelimitpolicies a');
    clock.advance(30_000);
    expect(await page.access.viewer(request)).toEqual({ ...ANN, reads: new Set(['b']), acts: new Set() });
    tokens.clear();
    clock.advance(30_000);
    expect(await page.access.viewer(request)).toMatchObject({ status: 401 });
  });

  it('sees nothing while the API server is unresponsive', async () => {
    const link = await makeLink();
    await see('token-of-ann');
    failure = new Problem('UNAVAILABLE', 'silent');
    clock.advance(30_000);
    expect(await see('token-of-ann')).toMatchObject({ status: 503 });
    expect(await see(link)).toEqual({
      status: 503,
      detail: expect.stringContaining('Failed to check your permissions'),
    });
    failure = undefined;
    expect(await see('token-of-ann')).toEqual(ANN);
    expect(logged).toContain('sign-in to the web UI is unavailable');
    for (const secret of ['token-of-ann', link.slice(0, 30)]) expect(logged).not.toContain(secret);
  });
});

describe('the API server', () => {
  it('is not queried for requests without a token or with an invalid link', async () => {
    for (const headers of [{}, { 'x-forwarded-user': 'ann' }, { cookie: 'flyball-page=token-of-ann' }])
      expect(await page.access.viewer(requestWith(headers))).toMatchObject({ status: 401 });
    expect(await see('fb1_wrong')).toMatchObject({ status: 401 });
    expect(reviews).toEqual({ tokens: 0, rights: 0 });
  });

  it('is queried for at most two invalid tokens a second, while signed-in users keep access', async () => {
    await see('token-of-ann');
    const link = await makeLink();
    for (let second = 0; second < 60; second++) {
      clock.advance(1_000);
      const answers = await Promise.all(Array.from({ length: 50 }, (_, i) => see(`wrong-${second}-${i}`)));
      expect(answers.at(-1)).toMatchObject({ status: 429 });
      expect(await see('token-of-ann')).toEqual(ANN);
    }
    expect(await see(link)).toMatchObject({ reads: ANN.reads });
    expect(reviews.tokens).toBe(20 + 2 * 59 + 3);
  });

  it('is queried for any number of valid tokens', async () => {
    for (let i = 0; i < 100; i++) {
      tokens.set(`token-${i}`, { username: 'ann' });
      expect(await see(`token-${i}`)).toEqual(ANN);
    }
  });

  describe('with 3,000 namespaces', () => {
    beforeEach(() => {
      namespaces.push(...Array.from({ length: 2_997 }, (_, i) => `team-${i}`));
    });

    it('is queried once per namespace every ten minutes, yet revocations apply within 30 s', async () => {
      for (; clock.nowMs() < 570_000; clock.advance(2_000)) await see('token-of-ann');
      expect(reviews.rights).toBeLessThan(3_200);
      grants.delete('ann list ratelimitpolicies b');
      grant('ann', 'list', 'c');
      expect(await see('token-of-ann')).toMatchObject({ reads: new Set(['a']) });
      clock.advance(30_000);
      expect(await see('token-of-ann')).toMatchObject({ reads: new Set(['a', 'c']) });
    });

    it('is queried four times for an administrator, and twice for a link to one namespace', async () => {
      await see(await makeLink({ namespaces: ['a'] }));
      expect(reviews.rights).toBe(2);
      grant('ann', 'list update', '*');
      grants.add('ann list clusterratelimitpolicies *').add('ann update clusterratelimitpolicies *');
      expect(await see('token-of-ann')).toEqual({ name: 'ann', reads: 'all', acts: 'all' });
      expect(reviews.rights).toBe(2 + 4);
    });

    it('is queried for the permissions of at most eight users at a time', async () => {
      for (let i = 0; i < 9; i++) tokens.set(`token-${i}`, { username: 'ann', uid: `${i}` });
      const answers = await Promise.all(Array.from({ length: 9 }, (_, i) => see(`token-${i}`)));
      expect(answers.filter((answer) => 'status' in answer)).toMatchObject([{ status: 429 }]);
      expect(await see('token-8')).toEqual(ANN);
    });
  });
});

describe('a cookie', () => {
  it('is valid on every replica for eight hours', async () => {
    const set = String(await signIn(' token-of-ann\n'));
    expect(set).toMatch(/^flyball-page=fb1_[\w-]+; Path=\/; Max-Age=28800; HttpOnly; SameSite=Strict$/);
    const request = requestWith({ cookie: set.split(';')[0] });
    clock.advance(8 * HOUR_MS - 1);
    expect(await startReplica().access.viewer(request)).toEqual(ANN);
    clock.advance(1);
    expect(await page.access.viewer(request)).toMatchObject({ status: 401 });
  });

  it.each([{ origin: PUBLIC.origin }, { 'x-forwarded-proto': 'https' }, { host: PUBLIC.host }])(
    'has the Secure attribute behind TLS: %o',
    async (headers) => {
      expect(await signIn('token-of-ann', headers)).toMatch(/; Secure$/);
    },
  );

  it('is not issued to a user without read permissions, and is removed at sign-out', async () => {
    expect(await signIn('wrong')).toMatchObject({ status: 401 });
    expect(await signIn(undefined)).toMatch(/^flyball-page=; Path=\/; Max-Age=0;/);
    grants.clear();
    expect(await signIn('token-of-ann')).toEqual({
      status: 403,
      detail: expect.stringContaining('view role'),
    });
  });

  it("from a link takes precedence over a proxy's token until the link expires", async () => {
    const cookie = await cookieOf(await makeLink({ namespaces: ['b'] }));
    const request = requestWith({ cookie, authorization: 'Bearer token-of-ann' });
    expect(await page.access.viewer(request)).toMatchObject({ reads: new Set(['b']) });
    clock.advance(HOUR_MS);
    expect(await page.access.viewer(request)).toEqual(ANN);
  });
});

describe('a link', () => {
  it('is read-only by default and identifies its holder and creator', async () => {
    expect(await see(await makeLink())).toMatchObject({ reads: ANN.reads, acts: new Set() });
    expect(await see(await makeLink({ namespaces: ['a'], mayAct: true, holder: 'bob' }))).toEqual({
      name: expect.stringMatching(/^bob \(link \w{6} of ann\)$/),
      reads: new Set(['a']),
      acts: new Set(['a']),
    });
  });

  it('grants only the namespaces that it names, even if an administrator created it', async () => {
    grant('ann', 'list update', '*');
    grants.add('ann list clusterratelimitpolicies *').add('ann update clusterratelimitpolicies *');
    const link = await makeLink({ namespaces: ['b'], mayAct: true });
    expect(await see(link)).toMatchObject({ reads: new Set(['b']), acts: new Set(['b']) });
    expect(await askForLink({ namespaces: ['typo'] })).toMatchObject({
      detail: 'namespace "typo" not found',
    });
  });

  it.each<[Partial<LinkRequest>, string]>([
    [{ namespaces: ['a', 'c'] }, 'ann may not list ratelimitpolicies in the namespace "c"'],
    [{ namespaces: ['b'], mayAct: true }, 'ann may not update ratelimitpolicies in the namespace "b"'],
    [{ maker: { username: 'bob' } }, 'bob may not list ratelimitpolicies in any namespace'],
    [{ maker: {} }, 'the creator of the link'],
    [{ lastsMs: MAX_LINK_MS + 1 }, 'at most 7 days'],
  ])('cannot be created beyond the allowed bounds: %o', async (more, words) => {
    expect(await askForLink(more)).toEqual({ kind: 'denied', detail: expect.stringContaining(words) });
  });

  it('loses any permission that its creator loses', async () => {
    const link = await makeLink();
    grants.clear();
    clock.advance(30_000);
    expect(await see(link)).toEqual({
      status: 403,
      detail: expect.stringContaining('who created this link'),
    });
  });

  it('expires, and so does its cookie', async () => {
    const link = await makeLink();
    clock.advance(HOUR_MS - 1_000);
    expect(await signIn(link)).toContain('; Max-Age=1;');
    const cookie = await cookieOf(link);
    clock.advance(1_000);
    const expired = { status: 401, detail: expect.stringContaining('has expired') };
    expect(await signIn(link)).toEqual(expired);
    expect(await page.access.viewer(requestWith({ cookie }))).toEqual(expired);
  });

  it('is invalid if any character is changed, added or removed', async () => {
    const link = await makeLink();
    const changed = [...link].flatMap((each, at) =>
      at < 4 ? [] : [link.slice(0, at), link.slice(0, at) + (each === 'A' ? 'B' : 'A') + link.slice(at + 1)],
    );
    for (const each of [...changed, `${link}A`, `${link}!`])
      expect(await see(each)).toMatchObject({ status: 401 });
  });

  it('stays valid when a signing secret is added, but not when its own secret is removed', async () => {
    const link = await makeLink();
    secrets = ['secret', 'next'];
    expect(await see(link, startReplica())).toMatchObject({ reads: ANN.reads });
    secrets = ['next'];
    expect(await see(link, startReplica())).toMatchObject({ status: 401 });
  });

  it('is revoked with all other links and sessions on every replica within 2 s', async () => {
    const [link, cookie, other] = [await makeLink(), await cookieOf('token-of-ann'), startReplica()];
    expect(await see(link, other)).toMatchObject({ reads: ANN.reads });
    await page.routes?.actions?.[REVOKE_PATH]?.(new URLSearchParams());
    clock.advance(2_000);
    expect(await see(link, other)).toMatchObject({ status: 401 });
    expect(await other.access.viewer(requestWith({ cookie }))).toMatchObject({ status: 401 });
    expect(await see(await makeLink(), other)).toMatchObject({ reads: ANN.reads });
  });

  it('stays revoked after etcd loses its data', async () => {
    const link = await makeLink();
    await page.routes?.actions?.[REVOKE_PATH]?.(new URLSearchParams());
    store = createMemoryStore(clock);
    page = startReplica();
    expect(await see(link)).toMatchObject({ status: 401 });
    expect(await see(await makeLink())).toMatchObject({ reads: ANN.reads });
    expect(await see(link)).toMatchObject({ status: 401 });
  });

  it('works on every replica at once, even if they all start with an empty etcd', async () => {
    const [second, third] = [startReplica(), startReplica()];
    const [, link, cookie] = await Promise.all([
      see('fb1_stale', second),
      makeLink(),
      third.access.signIn?.(requestWith({}), 'token-of-ann'),
    ]);
    for (const replica of [page, second, third]) {
      expect(await see(link, replica)).toMatchObject({ reads: ANN.reads });
      expect(await replica.access.viewer(requestWith({ cookie: String(cookie) }))).toEqual(ANN);
    }
  });

  it('grants no access while revocations cannot be read', async () => {
    const link = await makeLink();
    await store.close();
    expect(await see(link)).toMatchObject({ status: 503 });
  });
});
