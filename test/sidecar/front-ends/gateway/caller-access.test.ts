import { createPrivateKey, createPublicKey } from 'node:crypto';
import { calculateJwkThumbprint, decodeProtectedHeader, SignJWT } from 'jose';
import { describe, expect, it } from 'vitest';
import { DAY_MS } from '../../../../core/common/time-units.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { toRejectionDenial } from '../../../../sidecar/front-ends/gateway/callers/caller-access.ts';
import { parseUserKeys } from '../../../../sidecar/identity/user-keys.ts';
import { createUserTokens } from '../../../../sidecar/identity/user-tokens.ts';
import { defaultSettings } from '../../defaults.ts';
import { createSigner, openAccess } from './callers.ts';

const [old, next, stranger] = [createSigner(), createSigner(), createSigner()];

/** Signs a token as Flyball 0.6 did, without `kid` and `iat`. */
function signAsBefore({ privateKey }: typeof old, claims: object = {}): Promise<string> {
  return new SignJWT({ iss: 'flyball', sub: 'ann', jti: 'early', ...claims })
    .setProtectedHeader({ alg: 'EdDSA' })
    .setExpirationTime('1d')
    .sign(createPrivateKey(privateKey));
}

const toWebKey = ({ publicKey }: typeof old) => createPublicKey(publicKey).export({ format: 'jwk' });

describe('signing keys', () => {
  it.each([
    ['two PEM keys', old.publicKey + next.publicKey],
    ['a key set without ids', JSON.stringify({ keys: [old, next].map(toWebKey) })],
    [
      'a key set with its own ids',
      JSON.stringify({ keys: [old, next].map((each, at) => ({ ...toWebKey(each), kid: `key-${at}` })) }),
    ],
  ])('with %s, the tokens of both keys are valid, also without a key id', async (_, file) => {
    const { authenticate } = await openAccess(file);
    const kindsOf = async (signer: typeof old) => [
      (await authenticate((await signer.sign()).token)).kind,
      (await authenticate(await signAsBefore(signer))).kind,
    ];
    expect([...(await kindsOf(old)), ...(await kindsOf(next))]).toEqual(Array(4).fill('caller'));
    expect(await kindsOf(stranger)).toEqual(['rejected', 'rejected']);
  });

  it("a token's key id is the thumbprint of its key", async () => {
    expect(decodeProtectedHeader((await old.sign()).token).kid).toBe(
      await calculateJwkThumbprint(toWebKey(old)),
    );
  });
});

it('a token in the revocation file revokes that token only', async () => {
  const [leaked, other] = [await signAsBefore(old, { jti: undefined }), (await old.sign()).token];
  const { authenticate } = await openAccess(old.publicKey, {
    revoked: `${leaked}  # found in a repository\n`,
  });
  expect([await authenticate(leaked), await authenticate(other)]).toMatchObject([
    { reason: 'revoked' },
    { kind: 'caller' },
  ]);
});

it('checking a caller again rejects a token that has since expired', async () => {
  const { access, callerOf, clock } = await openAccess(old.publicKey);
  const caller = await callerOf((await old.sign()).token);
  expect(access.recheck(caller)).toBeUndefined();
  clock.setWall(clock.wallMs() + 2 * DAY_MS);
  expect(access.recheck(caller)).toMatchObject({ detail: 'The user token has expired.' });
});

describe('a token that has no record', () => {
  it('is recorded once, however often it is used', async () => {
    const { callerOf, stored } = await openAccess(old.publicKey);
    const token = await signAsBefore(old);
    for (let call = 0; call < 3; call++) await callerOf(token);
    expect(stored).toMatchObject([{ kind: 'token', id: 'early', user: 'ann', issuer: undefined }]);
  });

  it('is valid while the store is unavailable, unless it has a cap that the gateway does not know', async () => {
    const { authenticate, callerOf, source } = await openAccess(old.publicKey);
    const [known, unknown] = [
      await old.sign({ budget: '5.00' }),
      await old.sign({ user: 'ben', budget: '5.00' }),
    ];
    await callerOf(known.token);
    source.store = () => Promise.reject(new Problem('UNAVAILABLE', 'etcd is down'));
    await callerOf((await old.sign({ user: 'cleo' })).token);
    await callerOf(known.token);
    const rejection = await authenticate(unknown.token);
    expect(rejection.kind === 'rejected' && toRejectionDenial(rejection)).toMatchObject({
      class: 'UNAVAILABLE',
      detail: 'The gateway failed to record your cap: etcd is down.',
    });
  });

  it('does not bring back a cap that a later token has changed', async () => {
    const { callerOf, keys } = await openAccess(old.publicKey);
    await callerOf(await signAsBefore(old, { iat: 2, flyball_budget: '5.00' }));
    await callerOf(await signAsBefore(old, { iat: 1, flyball_budget: '900.00' }));
    expect(keys.index.capOf('ann')?.micros).toBe(5_000_000);
  });
});

it("any token of a user waits until the budget's owner knows the user's cap", async () => {
  const { callerOf, keys, source, stored } = await openAccess(old.publicKey);
  const cap = { kind: 'cap', user: 'ann', micros: 5, atMs: 1 } as const;
  keys.merge([cap]);
  const token = await signAsBefore(old, { iss: 'an identity provider' });
  await callerOf(token);
  expect(stored).toEqual([]);
  source.isKnownToOwner = () => false;
  await callerOf(token);
  expect(stored).toEqual([cap]);
});

it('a sidecar, which enforces no caps, rejects a token that has one', async () => {
  const { clock } = await openAccess(old.publicKey);
  const tokens = createUserTokens(defaultSettings(), parseUserKeys(old.publicKey, ''), clock);
  expect(await tokens.check((await old.sign({ budget: '5.00' })).token)).toMatchObject({
    detail: 'The user token has a cap, which only a gateway enforces.',
  });
  expect(await tokens.check((await old.sign()).token)).toMatchObject({ kind: 'verified' });
});

it.each([
  ['flyball', 'reserved', true],
  ['an identity provider', 'reserved', true],
  ['flyball', 'shared', false],
] as const)('an agent that a token from %s binds is %s', async (iss, boundAgents, isDenied) => {
  const { access, callerOf } = await openAccess(old.publicKey, { boundAgents });
  const bound = await callerOf(await signAsBefore(old, { iss, flyball_agent: 'invoices' }));
  const free = await callerOf((await old.sign({ user: 'ben' })).token);
  expect(access.agentProblem(free, 'invoices') !== undefined).toBe(isDenied);
  expect([access.agentProblem(bound, 'invoices'), access.agentProblem(free, 'coder')]).toEqual([
    undefined,
    undefined,
  ]);
});
