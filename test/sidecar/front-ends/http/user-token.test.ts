// Users verified by a token, tested through a complete sidecar.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createFolder, type Folder } from '../../../folder.ts';
import { sendCall } from '../../../send-call.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { type Governed, type GovernedOptions, policyOf, startGoverned } from '../../governed.ts';
import { createIssuer } from '../../identity/token-issuer.ts';
import { readGauges, readLimits, readRecord } from './books.ts';
import { askChat, chatBody } from './chat.ts';
import { createScriptedUpstream, everyUpstream } from './scripted-upstream.ts';

useVirtualTime();

const PER_USER =
  '{name: r, per: [user], unit: Requests, rates: [{limit: 2, window: 744h}], onLimit: {action: Deny}}';

const issuer = createIssuer('one');
let folder: Folder;
let governed: Governed;

beforeEach(() => {
  folder = createFolder({ 'keys.json': JSON.stringify({ keys: [issuer.jwk] }) });
});
afterEach(async () => {
  await governed.close();
  folder.remove();
});

async function start(options: Partial<GovernedOptions> = {}): Promise<void> {
  governed = await startGoverned({
    policies: policyOf([PER_USER]),
    ...options,
    settings: { userKeys: folder.pathOf('keys.json'), ...options.settings },
  });
}

const ask = (headers: Record<string, string>, fields = {}) => askChat(governed, chatBody(fields), headers);

describe('a verified user', () => {
  it('overrides the user in the request and is marked as verified in the decision log', async () => {
    await start();
    const token = await issuer.sign();
    const proven = await ask({ 'flyball-user-token': token }, { user: 'bob' });
    expect((await readRecord(governed, proven)).decision).toMatchObject({
      user: 'alice',
      userVerified: true,
    });
    const claimed = await ask({ 'flyball-user': 'alice' });
    expect((await readRecord(governed, claimed)).decision).toMatchObject({
      user: 'unknown',
      userVerified: false,
    });
  });

  it('has an allowance separate from that of an unverified user with the same name', async () => {
    await start();
    const token = await issuer.sign();
    const statusOf = async (headers: Record<string, string>): Promise<number> => (await ask(headers)).status;
    for (const status of [200, 200, 429]) expect(await statusOf({ 'flyball-user': 'alice' })).toBe(status);
    for (const status of [200, 200, 429])
      expect(await statusOf({ 'flyball-user-token': token })).toBe(status);
    const again = { 'flyball-user-token': await issuer.sign({ nonce: 1 }), 'flyball-user': 'alice' };
    expect(await statusOf(again)).toBe(429);
  });

  it('sees their own limits', async () => {
    await start();
    const token = await issuer.sign();
    await ask({ 'flyball-user-token': token });
    const view = await readLimits(governed, { 'flyball-user-token': token });
    expect(view).toMatchObject({ userVerified: true, limits: [{ key: { user: 'alice' }, remaining: 1 }] });
    const claimed = await readLimits(governed, { 'flyball-user': 'alice' });
    expect(claimed).toMatchObject({
      userVerified: false,
      limits: [{ key: { user: 'unknown' }, remaining: 2 }],
    });
    const bad = await fetch(`${governed.url}/v1/limits`, { headers: { 'flyball-user-token': 'x' } });
    expect([bad.status, bad.headers.get('flyball-reason')]).toEqual([401, 'IDENTITY_INVALID']);
  });
});

describe('a user token', () => {
  it.each<[string, () => Promise<Record<string, string>>, string]>([
    ['is malformed', async () => ({ 'flyball-user-token': 'not-ours' }), 'is not a valid JSON Web Token.'],
    ['has expired', async () => ({ 'flyball-user-token': await issuer.sign({ exp: 1 }) }), 'has expired.'],
    [
      'contradicts the Flyball-User header',
      async () => ({ 'flyball-user-token': await issuer.sign(), 'flyball-user': 'bob' }),
      'does not match the user in the user token.',
    ],
  ])('causes a 401 and is never forwarded if it %s', async (_, headers, reason) => {
    await start();
    const sent = await headers();
    const answer = await ask(sent);
    expect([answer.status, answer.headers.get('flyball-reason')]).toEqual([401, 'IDENTITY_INVALID']);
    expect(answer.text).toContain(reason);
    expect(answer.text).not.toContain(sent['flyball-user-token']);
    expect(governed.provider.meter.total().calls).toBe(0);
  });

  it('is rejected if no verification keys are configured', async () => {
    governed = await startGoverned({ policies: policyOf([PER_USER]) });
    const answer = await ask({ 'flyball-user-token': await issuer.sign() });
    expect(answer.status).toBe(401);
    expect(answer.text).toContain('This sidecar has no keys to verify user tokens: set --user-keys,');
  });

  it.each(['flyball-user-token', 'x-user-jwt'])(
    'is not forwarded upstream when it is sent in the %s header',
    async (header) => {
      const upstream = await createScriptedUpstream();
      await start({ settings: { userTokenHeader: header, upstreams: everyUpstream(upstream) } });
      const token = await issuer.sign();
      const answer = fetch(`${governed.url}/upstream/raw/tool`, {
        headers: { [header]: token, 'x-other': 'kept' },
      });
      const call = await upstream.next();
      await call.write('HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok');
      expect((await answer).status).toBe(200);
      expect(call.headers.map(([name]) => name)).toContain('x-other');
      expect(JSON.stringify(call.headers)).not.toContain(token);
      await upstream.close();
    },
  );

  it('leaks no resources if its caller disconnects during verification', async () => {
    await start();
    const gone = Array.from({ length: 20 }, async (_, n) => {
      const token = await issuer.sign({ sub: `u${n}` });
      const abort = new AbortController();
      const answer = sendCall(
        `${governed.openaiBaseUrl}/chat/completions`,
        JSON.stringify(chatBody({})),
        { 'flyball-user-token': token },
        abort.signal,
      );
      setImmediate(() => abort.abort());
      return answer.then(
        () => 'answered',
        () => 'left',
      );
    });
    await Promise.all(gone);
    expect((await ask({ 'flyball-user-token': await issuer.sign() })).status).toBe(200);
    await idle();
    expect(governed.sidecar.openCalls).toBe(0);
    expect(await readGauges(governed)).toEqual([0, 0, 0]);
  });
});

describe('the user configured for a process', () => {
  it('is the default user, counts as verified, and is distinct from an unverified user with the same name', async () => {
    // The test workload has no user by default. In `flyball run`, it comes from the process's settings.
    governed = await startGoverned({ policies: policyOf([PER_USER]), workload: { user: 'alice' } });
    const own = await ask({});
    expect((await readRecord(governed, own)).decision).toMatchObject({ user: 'alice', userVerified: true });
    const claimed = await ask({ 'flyball-user': 'alice' });
    expect((await readRecord(governed, claimed)).decision).toMatchObject({ userVerified: false });
    expect(await readLimits(governed)).toMatchObject({ userVerified: true, limits: [{ remaining: 1 }] });
  });
});
