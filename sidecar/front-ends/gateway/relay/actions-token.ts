// Renews the identity token of a GitHub Actions job, which is valid for only five minutes. A job with the permission
// `id-token: write` can request new tokens until it ends, as `getIDToken` in actions/toolkit does.

import { parseJsonText } from '../../../../core/common/json-text.ts';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { collect, sendRequest } from '../../../../lib/runtime/outbound/client.ts';
import { proxyFromEnv } from '../../../../lib/runtime/outbound/egress.ts';
import type { Watched, WatchOptions } from '../../../../lib/runtime/watched-files.ts';
import { peekClaims } from '../../../../lib/wire/peek-claims.ts';
import { JWT } from '../hop.ts';

const MAX_LIFETIME_MS = 300_000;
const REQUEST_MS = 10_000;
const MAX_RESPONSE_BYTES = 2 ** 20;

/** How often a token is requested during its lifetime, normally and after a failure. */
const RENEWALS = 2;
const RETRIES = 30;

type Token = Watched<string | undefined>;

/**
 * Returns a token that stays valid if `given` was issued to this workflow run, and otherwise `given` itself. The first
 * renewal is immediate, because an earlier step may have written the file. A failure is reported and retried.
 */
export async function keepRenewed(
  given: Token,
  env: NodeJS.ProcessEnv,
  { clock, signal, say }: WatchOptions,
): Promise<Token> {
  const original = given.current;
  const { run_id: run, aud } = peekClaims(original ?? '');
  const url = URL.parse(env.ACTIONS_ID_TOKEN_REQUEST_URL ?? '');
  if (original === undefined || url === null || run === undefined || run !== env.GITHUB_RUN_ID) return given;
  url.search += `&audience=${encodeURIComponent(String(aud))}`;
  let latest = original;
  let isFailing = false;
  const renew = async (): Promise<void> => {
    const token = await requestToken(url, env, signal).catch((error: Error) => error);
    if (signal.aborted) return;
    if (typeof token === 'string') latest = token;
    else if (!isFailing) say(`warning: failed to renew the GitHub Actions token: ${token.message}; retrying`);
    isFailing = typeof token !== 'string';
    clock.after(lifetimeMsOf(latest) / (isFailing ? RETRIES : RENEWALS), () => void renew()).unref();
  };
  await renew();
  return {
    // A job that rewrites the file manages the token itself.
    get current() {
      return given.current === original ? latest : given.current;
    },
  };
}

async function requestToken(url: URL, env: NodeJS.ProcessEnv, stopped: AbortSignal): Promise<string> {
  const response = await sendRequest({ cas: [], proxy: proxyFromEnv(env) }, url, {
    headers: { accept: 'application/json', authorization: `Bearer ${env.ACTIONS_ID_TOKEN_REQUEST_TOKEN}` },
    signal: AbortSignal.any([stopped, AbortSignal.timeout(REQUEST_MS)]),
  });
  const { value } = mapOf(parseJsonText((await collect(response, MAX_RESPONSE_BYTES)).toString()));
  if (response.statusCode === 200 && typeof value === 'string' && JWT.test(value)) return value;
  throw new Error(`${url.host} returned status ${response.statusCode} and no token`);
}

/** Uses only the token's own times, so the runner's clock need not be correct. */
function lifetimeMsOf(token: string): number {
  const { iat, exp } = peekClaims(token);
  const lifetimeMs = (Number(exp) - Number(iat)) * 1_000;
  return lifetimeMs > 0 ? Math.min(lifetimeMs, MAX_LIFETIME_MS) : MAX_LIFETIME_MS;
}
