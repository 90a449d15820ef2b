import { createHmac, generateKeyPairSync, randomUUID } from 'node:crypto';
import { afterAll, describe, expect, it, type Mock, onTestFinished, vi } from 'vitest';
import { openUserTokens } from '../../../sidecar/identity/open-user-tokens.ts';
import { hasSplitName, requiredClaims } from '../../../sidecar/identity/required-claims.ts';
import {
  MAX_VERIFIED_TOKENS,
  type TokenCheck,
  type UserTokens,
} from '../../../sidecar/identity/user-tokens.ts';
import type { SidecarSettings } from '../../../sidecar/settings/settings.ts';
import { DIRECT } from '../../direct-egress.ts';
import { createFolder } from '../../folder.ts';
import { SILENT } from '../../silent-log.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { defaultSettings } from '../defaults.ts';
import { createIssuer } from './token-issuer.ts';

const folder = createFolder();
afterAll(() => folder.remove());

const issuer = createIssuer('one');
const other = createIssuer('two', 'rsa');
const stranger = createIssuer('one');

/** The settings for these keys: a key set, or the text of a file. */
function settingsFor(keys: object | string, settings: Partial<SidecarSettings> = {}): SidecarSettings {
  const name = `${randomUUID()}.keys`;
  folder.write(name, typeof keys === 'string' ? keys : JSON.stringify(keys));
  return { ...defaultSettings(), userKeys: folder.pathOf(name), ...settings };
}

const SET = { keys: [issuer.jwk, other.jwk] };

/** The start time for each test's clock and tokens. */
const START_MS = Date.now();

async function open(
  settings: SidecarSettings = settingsFor(SET),
): Promise<UserTokens & { clock: VirtualClock }> {
  const clock = new VirtualClock();
  clock.setWall(START_MS);
  const tokens = await openUserTokens(settings, {
    egress: DIRECT,
    clock,
    log: SILENT,
    signal: AbortSignal.abort(),
  });
  return { header: tokens.header, check: (token) => tokens.check(token), clock };
}

const inSeconds = (seconds: number): number => Math.floor(START_MS / 1_000) + seconds;
const encode = (data: object): string => Buffer.from(JSON.stringify(data)).toString('base64url');
const CLAIMS = { sub: 'alice', exp: inSeconds(3_600) };

function unsigned(): string {
  return `${encode({ alg: 'none' })}.${encode(CLAIMS)}.`;
}

/** Returns a token signed with the public key as if it were a shared secret. */
function confused(): string {
  const content = `${encode({ alg: 'HS256', kid: 'one' })}.${encode(CLAIMS)}`;
  const secret = issuer.publicKey.export({ type: 'spki', format: 'pem' });
  return `${content}.${createHmac('sha256', secret).update(content).digest('base64url')}`;
}

describe('a user token', () => {
  it.each([
    ['signed with the first key', () => issuer.sign()],
    ['signed with another key', () => other.sign()],
    ['signed with PSS', () => other.sign({}, { alg: 'PS256' })],
    ['with a Bearer prefix', async () => `Bearer ${await issuer.sign()}`],
    ['just expired, within the allowed clock skew', () => issuer.sign({ exp: inSeconds(-20) })],
    ['not yet valid, within the allowed clock skew', () => issuer.sign({ nbf: inSeconds(20) })],
    ['from any issuer if none is required', () => issuer.sign({ iss: 'x' })],
  ])('authenticates its user: %s', async (_, token) => {
    const { check } = await open();
    expect(await check(await token())).toMatchObject({ kind: 'verified', user: 'alice' });
  });

  it.each<[string, () => string | Promise<string>, string]>([
    ['is not a JWT', () => 'abc', 'is not a valid JSON Web Token.'],
    ['is empty', () => '', 'is not a valid JSON Web Token.'],
    [
      'is encrypted or truncated',
      async () => (await issuer.sign()).split('.').slice(0, 2).join('.'),
      'is not a valid JSON Web Token',
    ],
    ['is too long', () => issuer.sign({ pad: 'x'.repeat(37_000) }), 'is longer than 49152 characters.'],
    ['has expired', () => issuer.sign({ exp: inSeconds(-31) }), 'has expired.'],
    ['is not valid yet', () => issuer.sign({ nbf: inSeconds(60) }), 'is not valid yet.'],
    ['has no expiry', () => issuer.sign({ exp: undefined }), 'is missing the claim exp.'],
    ['has an invalid expiry', () => issuer.sign({ exp: 'soon' }), 'has an invalid exp claim.'],
    ['has no user', () => issuer.sign({ sub: undefined }), 'is missing the claim sub.'],
    [
      'has an empty user',
      () => issuer.sign({ sub: '' }),
      'must have a string of 1 to 256 characters in the claim sub.',
    ],
    [
      'has a user that would be truncated',
      () => issuer.sign({ sub: 'x'.repeat(257) }),
      'must have a string of 1 to 256 characters in the claim sub',
    ],
    [
      'has a user that would be sanitized',
      () => issuer.sign({ sub: 'a\nb' }),
      'must have a string of 1 to 256 characters in the claim sub',
    ],
    [
      'has a number as its user',
      () => issuer.sign({ sub: 5 }),
      'must have a string of 1 to 256 characters in the claim sub',
    ],
    [
      'is signed with an unknown key',
      () => issuer.sign({}, { kid: 'three' }),
      'is signed with a key that is not among the user keys.',
    ],
    [
      'is signed with an unknown key that has a known key id',
      () => stranger.sign(),
      'has an invalid signature.',
    ],
    ['is not signed', unsigned, 'is signed with an unsupported algorithm.'],
    ['is signed with a public key as a secret', confused, 'is signed with an unsupported algorithm.'],
    [
      'was tampered with',
      async () => (await issuer.sign()).replace(/\.[^.]+\./, `.${encode({ ...CLAIMS, sub: 'bob' })}.`),
      'has an invalid signature.',
    ],
  ])('is rejected with an explanation if it %s', async (_, token, reason) => {
    const { check } = await open();
    const text = await token();
    const checked = await check(text);
    expect(checked).toMatchObject({
      kind: 'refused',
      detail: expect.stringContaining(`The user token ${reason}`),
    });
    expect(JSON.stringify(checked)).not.toContain(text.split('.')[1] || 'nothing');
  });

  it.each<[string, Partial<SidecarSettings>, Record<string, unknown>, Partial<TokenCheck>]>([
    ['issuer', { userIssuer: 'us' }, { iss: 'us' }, { kind: 'verified', user: 'alice' }],
    [
      'issuer',
      { userIssuer: 'us' },
      { iss: 'them' },
      { kind: 'refused', detail: 'The user token is from another issuer. Expected iss "us".' },
    ],
    [
      'issuer',
      { userIssuer: 'https://accounts.google.com' },
      { iss: 'accounts.google.com' },
      { kind: 'verified' },
    ],
    [
      'issuer',
      { userIssuer: 'accounts.google.com' },
      { iss: 'https://accounts.google.com' },
      { kind: 'verified' },
    ],
    ['issuer', { userIssuer: 'https://id.example' }, { iss: 'id.example' }, { kind: 'refused' }],
    [
      'issuer',
      { userIssuer: 'us' },
      {},
      { kind: 'refused', detail: 'The user token is missing the claim iss.' },
    ],
    ['audience', { userAudience: 'us' }, { aud: 'us' }, { kind: 'verified', user: 'alice' }],
    [
      'audience',
      { userAudience: 'us' },
      { aud: 'them' },
      { kind: 'refused', detail: 'The user token is for another audience. Expected aud "us".' },
    ],
    [
      'audience',
      { userAudience: 'us' },
      {},
      { kind: 'refused', detail: 'The user token is missing the claim aud.' },
    ],
    [
      'audience',
      {},
      { aud: 'them' },
      { kind: 'refused', detail: expect.stringContaining('set --user-audience') },
    ],
    ['audience', {}, { client_id: 'them' }, { kind: 'refused' }],
    ['audience', {}, { azp: 'them' }, { kind: 'refused' }],
    ['audience', { userAudience: 'us' }, { aud: ['them', 'us'] }, { kind: 'verified' }],
    ['audience', { userAudience: 'us' }, { client_id: 'us' }, { kind: 'verified' }],
    ['audience', { userAudience: 'us' }, { client_id: 'them' }, { kind: 'refused' }],
    ['audience', { userAudience: 'us' }, { aud: 'them', client_id: 'us' }, { kind: 'refused' }],
    ['audience', { userAudience: 'us' }, { aud: [], client_id: 'us' }, { kind: 'refused' }],
    ['claim', { userClaim: 'act.sub' }, { act: { sub: 'bob' } }, { kind: 'verified', user: 'bob' }],
    ['claim', { userClaim: 'emails' }, { emails: ['a', 'b'] }, { kind: 'refused' }],
    ['claim', { userClaim: 'email' }, { email: 'a@b.c' }, { kind: 'verified', user: 'a@b.c' }],
    [
      'claim',
      { userClaim: 'email' },
      {},
      { kind: 'refused', detail: 'The user token is missing the claim email.' },
    ],
  ])('is checked against the required %s', async (_, settings, claims, expected) => {
    const { check } = await open(settingsFor(SET, settings));
    expect(await check(await issuer.sign(claims))).toMatchObject(expected);
  });

  it.each([
    ['a public key', issuer.publicKey.export({ type: 'spki', format: 'pem' }).toString(), issuer],
    ['an RSA key', other.publicKey.export({ type: 'spki', format: 'pem' }).toString(), other],
  ])('is verified with %s in PEM, regardless of its key id', async (_, pem, signer) => {
    const { check } = await open(settingsFor(pem));
    expect(await check(await signer.sign())).toMatchObject({ kind: 'verified', user: 'alice' });
    const wrong = signer === issuer ? other : issuer;
    expect(await check(await wrong.sign())).toMatchObject({
      detail: expect.stringContaining('unsupported algorithm'),
    });
    expect(await check(confused())).toMatchObject({ kind: 'refused' });
  });

  it('is verified with Ed25519', async () => {
    const edwards = createIssuer('e', 'ed25519');
    const { check } = await open(settingsFor({ keys: [edwards.jwk] }));
    expect(await check(await edwards.sign())).toMatchObject({ kind: 'verified', user: 'alice' });
  });

  it('must specify a key id if several keys could have signed it', async () => {
    const twins = [createIssuer('a'), createIssuer('b')];
    const { check } = await open(settingsFor({ keys: twins.map(({ jwk }) => jwk) }));
    const nameless = { kid: undefined };
    expect(await check(await (twins[0] as typeof issuer).sign({}, nameless))).toMatchObject({
      detail: 'The user token must have a kid header that identifies its signing key.',
    });
  });

  it('is verified against every key with its key id', async () => {
    const twin = createIssuer('one');
    const { check } = await open(settingsFor({ keys: [issuer.jwk, twin.jwk] }));
    const tokens = [issuer.sign(), twin.sign(), twin.sign({ exp: inSeconds(-60) }), stranger.sign()];
    expect(await Promise.all(tokens.map(async (token) => check(await token)))).toMatchObject([
      { kind: 'verified' },
      { kind: 'verified' },
      { detail: 'The user token has expired.' },
      { detail: 'The user token has an invalid signature.', lacksKey: true },
    ]);
  });

  it.each<[string, Record<string, unknown>, string?]>([
    ['hd=a.example', { hd: 'a.example' }],
    ['hd=a.example, hd = b.example', { hd: 'b.example' }],
    ['email=*@a.example,email_verified=true', { email: 'x@a.example', email_verified: true }],
    ['org.groups=CN=Data Science?OU=x', { org: { groups: [{}, 'all', 'CN=Data Science,OU=x'] } }],
    ['groups="cn=a,ou=b", hd=x,org = "Acme, Inc."', { groups: ['cn=a,ou=b'], hd: 'x', org: 'Acme, Inc.' }],
    [
      'groups="cn=a,ou=b"',
      { groups: ['cn=a'], ou: 'b' },
      'does not have an allowed value in the claim groups.',
    ],
    ['groups=cn=a,ou=b', { groups: ['cn=a'], ou: 'b' }],
    ['a="x",b="y"', { a: '"x"', b: '"y"' }],
    ['hd=*', {}, 'is missing the claim hd.'],
    ['hd=unknown', { hd: [] }, 'is missing the claim hd.'],
    ['hd=a.example', { hd: 'a.example.org' }, 'does not have an allowed value in the claim hd.'],
    ['tid=1,acct=0', { tid: 1, acct: 1 }, 'does not have an allowed value in the claim acct.'],
    ['org=*', { org: { id: 1 } }, 'has an unreadable value in the required claim org.'],
    [
      'groups=*',
      { hasgroups: true },
      'is missing the required claim groups, which the identity provider omitted.',
    ],
  ])('is checked against the required claims %s: %j', async (text, claims, problem) => {
    const parsed = requiredClaims().parse(text);
    const userRequiredClaims = parsed.kind === 'valid' ? parsed.value : expect.unreachable();
    const { check } = await open(settingsFor(SET, { userRequiredClaims }));
    expect(await check(await issuer.sign(claims))).toMatchObject(
      problem === undefined ? { kind: 'verified' } : { detail: `The user token ${problem}` },
    );
  });

  it('is stored in a bounded cache, where it counts as ten entries if it is long', async () => {
    const { check } = await open();
    const pad = 'x'.repeat(30_000);
    const tokens = await Promise.all(
      Array.from({ length: MAX_VERIFIED_TOKENS / 10 + 1 }, (_, n) => issuer.sign({ sub: `u${n}`, pad })),
    );
    for (const token of tokens) await check(token);
    expect(tokens.slice(0, 2).map((token) => check(token) instanceof Promise)).toEqual([true, false]);
  });

  it('is served from the cache until it expires', async () => {
    const { check, clock } = await open();
    const token = await issuer.sign({ exp: inSeconds(60) });
    expect(check(token)).toBeInstanceOf(Promise);
    await check(token);
    expect(check(token)).toMatchObject({ kind: 'verified', user: 'alice' });
    expect(check(`Bearer ${token}`)).toMatchObject({ kind: 'verified', user: 'alice' });
    clock.skip(89_000);
    expect(check(token)).toMatchObject({ kind: 'verified', user: 'alice' });
    clock.skip(2_000);
    expect(check(token)).toMatchObject({ kind: 'refused', detail: 'The user token has expired.' });
    expect(await check(token)).toMatchObject({ kind: 'refused', detail: 'The user token has expired.' });
  });

  it('is rejected if no keys are configured', async () => {
    const { check } = await open(defaultSettings());
    expect(await check(await issuer.sign())).toEqual({
      kind: 'refused',
      detail:
        'This sidecar has no keys to verify user tokens: set --user-keys, or the chart value sidecar.userKeys in a cluster.',
    });
  });
});

it.each(['hd', 'hd=', '=a', 'hd=a,b', 'hd=a,', 'claim:hd=a'])(
  'rejects the invalid required claims "%s"',
  (text) => {
    expect(requiredClaims().parse(text)).toMatchObject({
      problem: expect.stringContaining('hd=example.com'),
    });
  },
);

it.each([
  ['groups=cn=agents,ou=groups,dc=example', true],
  ['hd=a,memberOf=CN=Agents, DC=corp', true],
  ['groups="cn=agents,ou=groups"', false],
  ['dn=*,ou=research,dc=example,dc=test', true],
  ['sub=*,DC=corp', true],
  ['memberOf=*agents,o=acme', true],
  ['groups=*ou=research,dc=example', true],
  ['dn="*,ou=research",o=acme', false],
  ['ou=sales,ou=research', false],
  ['uid=*,hd=a', false],
  ['groups=cn=agents,hd=a', false],
  ['groups=agents,ou=sales', false],
])('detects whether "%s" has a distinguished name without quotes: %s', (text, isSplit) => {
  const parsed = requiredClaims().parse(text);
  expect(parsed.kind === 'valid' && hasSplitName(parsed.value)).toBe(isSplit);
});

describe('a user keys file', () => {
  const weak = generateKeyPairSync('rsa', { modulusLength: 1_024 }).publicKey;
  const privateKey = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
  const strange = generateKeyPairSync('x25519').publicKey;

  it.each<[string, object | string, string]>([
    ['is empty', '', 'contains 0 PEM blocks'],
    ['is invalid JSON', '{', 'is not valid JSON'],
    ['has no key list', {}, 'must have a "keys" list with 1 to 100 keys'],
    ['has no key', { keys: [] }, 'a "keys" list with 1 to 100 keys'],
    ['has too many keys', { keys: Array(101).fill(issuer.jwk) }, 'a "keys" list with 1 to 100 keys'],
    ['has an entry that is not a key', { keys: ['x'] }, 'has an invalid key in keys[0]'],
    [
      'has a shared secret',
      { keys: [issuer.jwk, { kty: 'oct', k: 'c2VjcmV0' }] },
      'has a shared secret in keys[1]',
    ],
    [
      'has a private key',
      { keys: [privateKey.export({ format: 'jwk' })] },
      'in keys[0] contains a private key',
    ],
    [
      'has a malformed key',
      { keys: [{ kty: 'EC', crv: 'P-256', x: 'a', y: 'b' }] },
      'has an invalid public key in keys[0]',
    ],
    [
      'has a weak key',
      { keys: [weak.export({ format: 'jwk' })] },
      'is a 1024-bit RSA key: use at least 2048 bits',
    ],
    [
      'has a key that cannot sign',
      strange.export({ type: 'spki', format: 'pem' }).toString(),
      'has the unsupported key type x25519',
    ],
    [
      'is a private key',
      privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
      'contains a private key',
    ],
    [
      'has too many keys in PEM',
      issuer.publicKey.export({ type: 'spki', format: 'pem' }).toString().repeat(9),
      'contains 9 public keys: keep at most 8',
    ],
    [
      'has a private key among its public keys',
      issuer.publicKey.export({ type: 'spki', format: 'pem' }).toString().repeat(2) +
        privateKey.export({ type: 'pkcs8', format: 'pem' }),
      'contains 3 PEM blocks',
    ],
    [
      'has malformed PEM',
      '-----BEGIN PUBLIC KEY-----\nabc\n-----END PUBLIC KEY-----\n',
      'is neither a PEM public key',
    ],
  ])('causes a descriptive startup error if it %s', async (_, keys, reason) => {
    await expect(open(settingsFor(keys))).rejects.toMatchObject({
      code: 'INVALID',
      message: expect.stringContaining(reason),
    });
  });

  it('is reloaded when its file changes, and stays in use while the file is invalid', async () => {
    const [clock, closed] = [new VirtualClock(), new AbortController()];
    clock.setWall(START_MS);
    onTestFinished(() => closed.abort());
    const log = { info: vi.fn(), warn: vi.fn() };
    folder.write('rotated.keys', JSON.stringify(SET));
    const tokens = await openUserTokens(
      { ...defaultSettings(), userKeys: folder.pathOf('rotated.keys') },
      { egress: DIRECT, clock, log, signal: closed.signal },
    );
    const signed = [await issuer.sign(), await other.sign()];
    const checkAll = () => Promise.all(signed.map(async (token) => (await tokens.check(token)).kind));
    const rewrite = (text: string, logged: Mock) => {
      folder.write('rotated.keys', text);
      return vi.waitFor(() => {
        clock.advance(1_000);
        expect(logged).toHaveBeenCalledOnce();
      });
    };
    expect(await checkAll()).toEqual(['verified', 'verified']);

    await rewrite(JSON.stringify({ keys: [other.jwk] }), log.info);
    expect(await checkAll()).toEqual(['refused', 'verified']);

    await rewrite('{', log.warn);
    expect(await checkAll()).toEqual(['refused', 'verified']);
  });

  it('causes a startup error if it is missing', async () => {
    await expect(open({ ...defaultSettings(), userKeys: folder.pathOf('none') })).rejects.toMatchObject({
      message: expect.stringContaining('failed to read'),
    });
  });

  it('is required if token requirements are set', async () => {
    await expect(open({ ...defaultSettings(), userIssuer: 'us' })).rejects.toMatchObject({
      message: '--user-issuer and --user-audience require --user-keys',
    });
  });
});
