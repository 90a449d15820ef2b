// Verifies user tokens with the keys that an identity provider publishes at a URL, and follows their rotation.

import type { Clock } from '../../lib/runtime/clock.ts';
import type { ReadinessCheck } from '../../lib/runtime/health-server.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { collect, type OutboundRequest, sendRequest } from '../../lib/runtime/outbound/client.ts';
import type { Egress } from '../../lib/runtime/outbound/egress.ts';
import { isUntrustedCertificate } from '../../lib/runtime/outbound/untrusted.ts';
import { decodeText } from '../../lib/runtime/text-file.ts';
import { sleep } from '../../lib/runtime/wait.ts';
import { parsePublishedKeys } from './user-keys.ts';
import { createUserTokens, type TokenCheck, type TokenSettings, type UserTokens } from './user-tokens.ts';

const REFRESH_MS = 300_000;
/**
 * The minimum interval between key fetches that are triggered by an unknown key id. The limit is needed because any
 * client can send a token with an unknown key id. Such a token waits for the next fetch, so that invalid tokens cannot
 * cause one with a new key to be rejected.
 */
const COOLDOWN_MS = 5_000;
const TIMEOUT_MS = 5_000;
const MAX_BYTES = 2 ** 20;

/** The result for every token until the first successful key fetch. */
const NO_KEYS: TokenCheck = {
  kind: 'refused',
  detail:
    "The user token cannot be verified: the identity provider's keys have not been fetched yet. " +
    "This is a server problem, not a token problem: see the server's log and /readyz for the cause.",
  lacksKey: true,
};

/** Replaces Node's message, which recommends a Node.js flag. */
const UNTRUSTED =
  "the server's certificate is not trusted; specify its CA with --upstream-ca or, in a pod, with the annotation flyball.dev/upstream-ca";

export type ProviderContext = {
  readonly egress: Egress;
  /** Set if the provider serves its keys only to authenticated clients. */
  readonly credentials?: { readonly current: Pick<OutboundRequest, 'headers' | 'tls'> };
  readonly clock: Clock;
  /** Stops fetching keys when aborted. */
  readonly signal: AbortSignal;
  readonly log: Pick<Log, 'warn'>;
};

/**
 * Verifies tokens with a provider's published keys. It keeps using the last valid keys while the provider is failing. A
 * token waits for a key fetch only if the current keys cannot verify it.
 */
export class ProviderTokens implements UserTokens {
  readonly header: string;
  readonly #url: URL;
  readonly #settings: TokenSettings;
  readonly #context: ProviderContext;
  /** The current key set and its verifier. They are replaced together, so that no cached token outlives its key. */
  #current: { readonly text: string; readonly tokens: UserTokens } | undefined;
  #fetching: Promise<void> | undefined;
  #demanded: Promise<void> | undefined;
  #demandedMs = Number.NEGATIVE_INFINITY;
  #problem: string | undefined;

  constructor(url: URL, settings: TokenSettings, context: ProviderContext) {
    this.header = settings.userTokenHeader;
    this.#url = url;
    this.#settings = settings;
    this.#context = context;
    const timer = context.clock.every(REFRESH_MS, () => {
      if (context.signal.aborted) timer.cancel();
      else void this.refresh();
    });
    void this.refresh();
  }

  get readiness(): ReadinessCheck {
    const check = { name: 'user keys', ok: false, advisory: true } as const;
    if (this.#problem !== undefined) {
      const effect =
        this.#current === undefined ? 'Every user token is rejected' : 'Using the last fetched keys';
      return { ...check, detail: `${effect}: ${this.#problem}.` };
    }
    return this.#current === undefined
      ? { ...check, detail: 'The user keys are being fetched.' }
      : { ...check, ok: true, detail: 'The user keys have been fetched.' };
  }

  check(token: string): TokenCheck | Promise<TokenCheck> {
    const used = this.#current;
    const check = used?.tokens.check(token) ?? Promise.resolve(NO_KEYS);
    if (!(check instanceof Promise)) return check;
    return check.then(async (first) => {
      if (first.kind === 'refused' && first.lacksKey) await this.#demand();
      return this.#current === used ? first : (this.#current?.tokens.check(token) ?? first);
    });
  }

  /** Resolves after the fetch that is in progress, or else after the next one. */
  #demand(): Promise<void> {
    if (this.#fetching !== undefined) return this.#fetching;
    this.#demanded ??= this.#fetchAfterCooldown().finally(() => {
      this.#demanded = undefined;
    });
    return this.#demanded;
  }

  async #fetchAfterCooldown(): Promise<void> {
    const { clock, signal } = this.#context;
    const waitMs = this.#demandedMs + COOLDOWN_MS - clock.nowMs();
    if (waitMs > 0) await sleep(clock, waitMs, { signal });
    this.#demandedMs = clock.nowMs();
    await this.refresh();
  }

  /** Fetches the key set, unless a fetch is in progress. Never rejects. */
  refresh(): Promise<void> {
    this.#fetching ??= this.#fetch()
      .catch((error: Error) => {
        const message =
          this.#current === undefined
            ? 'failed to fetch user keys: rejecting all user tokens until a fetch succeeds'
            : 'failed to fetch user keys: using the last fetched keys';
        if (error.message !== this.#problem && !this.#context.signal.aborted)
          this.#context.log.warn(message, { problem: error.message });
        this.#problem = error.message;
      })
      .finally(() => {
        this.#fetching = undefined;
      });
    return this.#fetching;
  }

  async #fetch(): Promise<void> {
    const { clock, credentials } = this.#context;
    // Omit the query string, which may contain a secret.
    const source = this.#url.origin + this.#url.pathname;
    const text = await read(this.#url, this.#context).catch((error: NodeJS.ErrnoException) => {
      const cause = isUntrustedCertificate(error) && credentials === undefined ? UNTRUSTED : error.message;
      throw new Error(`failed to fetch user keys from ${source}: ${cause}`);
    });
    if (text !== this.#current?.text)
      this.#current = {
        text,
        tokens: createUserTokens(this.#settings, parsePublishedKeys(text, source), clock),
      };
    this.#problem = undefined;
  }
}

async function read(url: URL, { egress, credentials, signal: closed }: ProviderContext): Promise<string> {
  // biome-ignore lint/plugin: this is the timeout of a socket.
  const signal = AbortSignal.any([AbortSignal.timeout(TIMEOUT_MS), closed]);
  const response = await sendRequest(egress, url, { ...credentials?.current, signal });
  if (response.statusCode === 200) return decodeText(await collect(response, MAX_BYTES));
  response.destroy();
  throw new Error(`unexpected HTTP status ${response.statusCode}`);
}
