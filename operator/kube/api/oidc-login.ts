// The `oidc` auth provider of a kubeconfig: an ID token, renewed with a refresh token. The library's own renewal always
// throws in 2.0.2, because it passes a string where openid-client demands a URL.

import { mapOf } from '../../../core/common/plain-value.ts';
import { collect, type OutboundRequest, sendRequest } from '../../../lib/runtime/outbound/client.ts';
import { egressFromEnv } from '../../../lib/runtime/outbound/egress.ts';
import { readTextFile } from '../../../lib/runtime/text-file.ts';
import { peekClaims } from '../../../lib/wire/peek-claims.ts';

/** The `config` field of the auth provider. */
type OidcConfig = Readonly<Record<string, string | undefined>>;

/** A token that expires within this time is renewed. */
const MARGIN_MS = 10_000;
const TIMEOUT_MS = 15_000;
const MAX_BYTES = 2 ** 20;

/** Provides and renews an ID token. Renewed tokens stay in memory: the kubeconfig is never written. */
export class OidcLogin {
  readonly #config: OidcConfig;
  #idToken: string;
  #refreshToken: string;

  constructor(config: OidcConfig) {
    this.#config = config;
    this.#idToken = config['id-token'] ?? '';
    this.#refreshToken = config['refresh-token'] ?? '';
  }

  /**
   * Returns a valid ID token, or rejects if the provider returns none. Must not be called concurrently: a refresh token
   * may be single-use.
   */
  async idToken(): Promise<string> {
    if (endMsOf(this.#idToken) > Date.now() + MARGIN_MS) return this.#idToken;
    const { 'idp-certificate-authority': file, 'idp-certificate-authority-data': data } = this.#config;
    const ca = file === undefined ? data && Buffer.from(data, 'base64') : await readTextFile(file);
    await this.#refresh({ ca: ca || undefined });
    return this.#idToken;
  }

  /** Exchanges the refresh token for new tokens (RFC 6749, sections 2.3.1 and 6). */
  async #refresh(tls: NonNullable<OutboundRequest['tls']>): Promise<void> {
    const { 'idp-issuer-url': issuer = '', 'client-id': id = '', 'client-secret': secret } = this.#config;
    const discovery = await requestJson(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`, {
      tls,
    });
    const form = { grant_type: 'refresh_token', refresh_token: this.#refreshToken, client_id: id };
    const basic = btoa(`${encodeURIComponent(id)}:${encodeURIComponent(secret ?? '')}`);
    const headers = {
      'content-type': 'application/x-www-form-urlencoded',
      ...(secret && { authorization: `Basic ${basic}` }),
    };
    const body = new URLSearchParams(form).toString();
    const tokens = await requestJson(String(discovery.token_endpoint), {
      tls,
      method: 'POST',
      headers,
      body,
    });
    if (typeof tokens.id_token !== 'string') throw new Error('the OIDC provider returned no ID token');
    this.#idToken = tokens.id_token;
    if (typeof tokens.refresh_token === 'string') this.#refreshToken = tokens.refresh_token;
  }
}

async function requestJson(
  address: string,
  request: Omit<OutboundRequest, 'signal'>,
): Promise<Readonly<Record<string, unknown>>> {
  const url = new URL(address);
  if (url.protocol !== 'https:') throw new Error('tokens may only be sent over https');
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const response = await sendRequest(egressFromEnv(process.env), url, { ...request, signal });
  return mapOf(JSON.parse((await collect(response, MAX_BYTES)).toString()));
}

/** The expiry of a token; 0 if it is not a JWT. The API server checks the signature. */
function endMsOf(token: string): number {
  return 1_000 * Number(peekClaims(token).exp ?? 0);
}
