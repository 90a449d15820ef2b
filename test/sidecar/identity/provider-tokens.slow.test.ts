// Tests user keys fetched from an identity provider's URL, which the test serves itself.

import { generateKeyPairSync } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { createLifecycle } from '../../../lib/runtime/lifecycle.ts';
import type { LogFields } from '../../../lib/runtime/log.ts';
import { CachedSnapshot } from '../../../lib/state-file/cached-snapshot.ts';
import { ProviderTokens } from '../../../sidecar/identity/provider-tokens.ts';
import { ownKeysUrl } from '../../../sidecar/identity/user-keys.ts';
import { openSettings } from '../../../sidecar/settings/open-settings.ts';
import { SAVED_SETTINGS } from '../../../sidecar/settings/sent-settings.ts';
import { DIRECT } from '../../direct-egress.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';
import { call, readiness, startControlled } from '../control/controlled.ts';
import { defaultSettings } from '../defaults.ts';
import { startWorld } from '../front-ends/grpc/world.ts';
import { policyOf } from '../governed.ts';
import { serve } from '../tasks/world.ts';
import { createIssuer, type TokenIssuer } from './token-issuer.ts';

const clock = useVirtualTime();

const [first, second, unlisted] = [createIssuer('one'), createIssuer('two'), createIssuer('three')];
const POLICIES = policyOf(['{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}']);

type Answer = (response: ServerResponse) => void;
const publishing =
  (...keys: object[]): Answer =>
  (response) =>
    response.end(JSON.stringify({ keys }));

async function startProvider(answer: Answer) {
  const provider = { answer, requests: 0 };
  const url = await serve((_request, response) => {
    provider.requests += 1;
    provider.answer(response);
  });
  return Object.assign(provider, { url: new URL('keys?secret', url) });
}

async function start(answer: Answer) {
  const provider = await startProvider(answer);
  const warnings: unknown[] = [];
  const log = { ...SILENT, warn: (_: string, fields?: LogFields) => void warnings.push(fields?.problem) };
  const ended = new AbortController();
  onTestFinished(() => ended.abort());
  const tokens = new ProviderTokens(provider.url, defaultSettings(), {
    egress: DIRECT,
    clock,
    log,
    signal: ended.signal,
  });
  const accepts = async (issuer: TokenIssuer) =>
    (await tokens.check(await issuer.sign())).kind === 'verified';
  return { provider, warnings, tokens, accepts };
}

it('a new key is fetched on first use, and unknown keys cause at most one fetch every 5 seconds', async () => {
  const { provider, accepts } = await start(publishing(first.jwk));
  expect([await accepts(first), provider.requests]).toEqual([true, 1]);
  provider.answer = publishing(first.jwk, second.jwk);
  expect(await Promise.all([second, second, unlisted].map(accepts))).toEqual([true, true, false]);
  const startMs = clock.nowMs();
  expect(await Promise.all([unlisted, unlisted, unlisted].map(accepts))).toEqual([false, false, false]);
  expect([provider.requests, clock.nowMs() - startMs]).toEqual([3, 5_000]);
});

it('an invalid token does not cause a token with a new key to be rejected', async () => {
  const { provider, accepts } = await start(publishing(first.jwk));
  await accepts(first);
  await accepts(unlisted);
  provider.answer = publishing(first.jwk, second.jwk);
  expect(await accepts(second)).toBe(true);
});

it('a withdrawn key invalidates its tokens after five minutes, including cached ones', async () => {
  const { provider, tokens } = await start(publishing(first.jwk));
  const token = await first.sign();
  await tokens.check(token);
  expect(tokens.check(token)).toMatchObject({ kind: 'verified' });
  provider.answer = publishing(second.jwk);
  await advance(300_000);

  expect((await tokens.check(token)).kind).toBe('refused');
});

it.each<[string, Answer]>([
  ['unexpected HTTP status 503', (response) => response.writeHead(503).end()],
  ['unexpected HTTP status 302', (response) => response.writeHead(302, { location: '/keys' }).end()],
  ['larger than 1 MiB', (response) => response.end(' '.repeat(2 ** 20 + 1))],
  ['0 PEM blocks', (response) => response.end('<html>')],
  ['a "keys" list with 1 to 100 keys', publishing()],
  ['use the URL in its "jwks_uri"', (response) => response.end('{"jwks_uri": "https://id.example/keys"}')],
  ['shared secret', publishing({ kty: 'oct', k: 'c2VjcmV0' })],
])('keeps the previous keys and warns once if a refresh fails: "%s"', async (problem, answer) => {
  const { provider, warnings, tokens, accepts } = await start(publishing(first.jwk));
  await accepts(first);
  provider.answer = answer;
  await accepts(second);
  clock.skip(30_000);
  expect([await accepts(second), await accepts(first), provider.requests]).toEqual([false, true, 3]);
  expect(warnings).toEqual([expect.stringContaining(problem)]);
  expect(tokens.readiness).toMatchObject({ ok: false, detail: expect.stringContaining(problem) });
  expect(warnings.join()).not.toContain('?secret');
});

it('rejects tokens until the provider responds, and ignores unsupported keys in its key set', async () => {
  const { provider, tokens, accepts } = await start((response) => response.destroy());
  expect(await tokens.check(await first.sign())).toMatchObject({
    detail: expect.stringContaining('have not been fetched'),
  });
  provider.answer = publishing(generateKeyPairSync('x25519').publicKey.export({ format: 'jwk' }), first.jwk);
  clock.skip(30_000);
  expect(await accepts(first)).toBe(true);
  expect(tokens.readiness).toMatchObject({ ok: true });
});

it.each([
  ['http://id.example/keys', 'agents', 'must be an https URL'],
  ['https://', 'agents', 'must be an https URL'],
  ['https://id.example/keys', undefined, 'requires --user-audience'],
])('rejects --user-keys %s with the audience %s', (userKeys, userAudience, fix) => {
  expect(() => ownKeysUrl({ userKeys, userAudience })).toThrow(fix);
});

it('a sidecar gets the key set URL from its flag or from the control plane, where a URL overrides static keys', async () => {
  const { url } = await startProvider(publishing(first.jwk));
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const sent = {
    userKeysUrl: url.href,
    userKeys: JSON.stringify({ keys: [second.jwk] }),
    userAudience: 'agents',
  };
  const replica = await world.start(POLICIES, { settings: { sidecarSettings: JSON.stringify(sent) } });
  for (const sidecar of [
    await startWorld(POLICIES, { settings: { userKeys: url.href, userAudience: 'agents' } }),
    await startControlled([replica.address]),
  ]) {
    await idle();
    expect((await call(sidecar)).status).toBe(200);
    const statusOf = async (issuer: TokenIssuer, aud: string) =>
      (await call(sidecar, { 'flyball-user-token': await issuer.sign({ aud }) })).status;
    expect([
      await statusOf(first, 'agents'),
      await statusOf(first, 'mail'),
      await statusOf(second, 'agents'),
    ]).toEqual([200, 401, 401]);
    expect((await readiness(sidecar)).details['user keys']).toBe('The user keys have been fetched.');
  }
});

it('cached keys are kept when a control plane setting other than the audience changes', async () => {
  const provider = await startProvider(publishing(first.jwk));
  const context = {
    egress: DIRECT,
    clock,
    lifecycle: createLifecycle(clock),
    requirePolicy: () => undefined,
  };
  onTestFinished(async () => void (await context.lifecycle.stop(5_000)));
  const control = {
    sent: new CachedSnapshot(SAVED_SETTINGS, { folder: undefined, log: SILENT }),
    prices: { onChange: () => undefined },
  };
  const { userTokens } = await openSettings(
    defaultSettings(),
    { log: SILENT, state: { userFolder: undefined } },
    control,
    context,
  );
  const token = await first.sign({ aud: 'agents' });
  const checkUnder = async (more: object) => {
    control.sent.replace(JSON.stringify({ userKeysUrl: provider.url, userAudience: 'agents', ...more }));
    return (await userTokens.check(token)).kind;
  };
  expect(await checkUnder({})).toBe('verified');
  provider.answer = (response) => response.writeHead(503).end();
  expect(await checkUnder({ withoutPolicy: 'deny' })).toBe('verified');
  expect(await checkUnder({ userAudience: 'mail' })).toBe('refused');
});
