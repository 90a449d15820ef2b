// The relay's connections to a gateway, with the caller's token or certificate.

import { createSecureContext } from 'node:tls';
import { parseJsonText } from '../../../../core/common/json-text.ts';
import { mapOf } from '../../../../core/common/plain-value.ts';
import type { Clock } from '../../../../lib/runtime/clock.ts';
import { oddCharacterHint } from '../../../../lib/runtime/odd-character.ts';
import { toPrintable } from '../../../../lib/runtime/printable.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { type WatchOptions, watchFiles } from '../../../../lib/runtime/watched-files.ts';
import { NO_BYTES } from '../../../transport/http1/body-piece.ts';
import type { Dispatcher } from '../../../transport/http1/dispatcher.ts';
import { type Fields, fieldValue } from '../../../transport/http1/fields.ts';
import { connectToGateway, fetchReply, JWT, TOKEN_HEADER } from '../hop.ts';
import { toPems } from '../pem-files.ts';
import type { GatewayClientSettings } from '../settings.ts';
import { keepRenewed } from './actions-token.ts';

const PROBE_MS = 10_000;
const MAX_PROBE_BYTES = 2 ** 20;
const MAX_DETAIL = 300;

/** `env` is the run's environment, with which a CI job's token is renewed. */
export type LinkSettings = Partial<GatewayClientSettings> & { readonly env?: NodeJS.ProcessEnv };

export type GatewayLink = {
  readonly origin: string;
  /** Proxy environment variables are ignored, and the gateway's certificate is always verified. */
  readonly dispatcher: Dispatcher;
  /** The header with the current token, if there is one. */
  readonly fields: Fields;
  /** The Host header for the gateway. A proxy in front of it may route only this name. */
  readonly host: string;
  close(): void;
};

/**
 * Connects to a gateway, and checks that it accepts the caller.
 * @throws Problem (INVALID) if a file cannot be used, or if it is unavailable or rejects the caller.
 */
export async function openGatewayLink(
  url: URL,
  settings: LinkSettings,
  watching: WatchOptions,
): Promise<GatewayLink> {
  const inFile = await watchFiles([settings.token], ([text]) => parseToken(text, settings.token), watching);
  const token = await keepRenewed(inFile, settings.env ?? {}, watching);
  const files = [settings.cert, settings.key, settings.ca];
  const pool = await watchFiles(
    files,
    (texts) =>
      connectToGateway(url, {
        secureContext: createSecureContext(toPems(files, texts)),
        rejectUnauthorized: true,
      }),
    watching,
  );
  const link: GatewayLink = {
    origin: url.origin,
    get dispatcher() {
      return pool.current;
    },
    get fields() {
      return token.current === undefined ? [] : [TOKEN_HEADER, token.current];
    },
    host: url.host,
    close: () => void pool.current.destroy(),
  };
  const problem = await probe(link, watching.clock).catch(
    (error: Error) => `is unavailable: ${describeFailure(error)}`,
  );
  if (problem === undefined) return link;
  link.close();
  throw new Problem('INVALID', `the gateway at ${url.origin} ${problem}`);
}

/** Describes why a connection failed and how to fix it. */
export function describeFailure({ code = 'ETIMEDOUT' }: NodeJS.ErrnoException): string {
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return 'its certificate is for a different host name; use that name in --join';
  if (code === 'CERT_HAS_EXPIRED') return 'its certificate has expired; ask its administrator to renew it';
  if (/CERT|SIGNATURE/.test(code))
    return `its certificate is not trusted (${code}); specify its CA with --ca FILE`;
  if (/SSL|EPROTO/.test(code)) return `TLS handshake failed (${code}); use the gateway's --listen port`;
  return `no response (${code}); check the address and that the gateway is running`;
}

/** Parses a token file. Content that is not a JWT may be another secret, so it is never sent. */
function parseToken(text: string | undefined, file: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  const token = text.replace(/^\s*Bearer\s|\s/gi, '');
  if (JWT.test(token)) return token;
  const fix = `expected one JSON Web Token, as printed by flyball token${oddCharacterHint(text)}`;
  throw new Problem('INVALID', `no token found in ${file}: ${fix}`);
}

/** Resolves to an error message, or to undefined if the gateway accepts the caller. */
async function probe({ dispatcher, fields, host }: GatewayLink, clock: Clock): Promise<string | undefined> {
  const request = { method: 'GET', target: '/v1/about', host, fields, body: NO_BYTES };
  const reply = await fetchReply(dispatcher, request, {
    clock,
    timeoutMs: PROBE_MS,
    maxBytes: MAX_PROBE_BYTES,
  });
  const { detail, flyball } = mapOf(parseJsonText(reply.body.toString()));
  if (reply.status === 200 && flyball !== undefined) return undefined;
  return fieldValue(reply.fields, 'flyball-origin') !== undefined && typeof detail === 'string'
    ? `rejected this run: ${toPrintable(detail, MAX_DETAIL)}`
    : `returned status ${reply.status} and is not a Flyball gateway: check the address`;
}
