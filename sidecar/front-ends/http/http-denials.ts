import { denyAtCapacity } from '../../../core/denial/capacity.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { denial, randomJitter } from '../../call/denials.ts';
import { MAX_RATIO, maxDecodedBytes } from '../../protocol/content-encoding.ts';

/** Denies an upgrade or CONNECT, whose traffic cannot be metered. `protocol` is the requested protocol. */
export function upgradeNotForwarded(protocol: string | undefined): Denial {
  const isWebSocket = protocol?.toLowerCase().includes('websocket') === true;
  return denial('INVALID', 'UPGRADE_NOT_FORWARDED', isWebSocket ? NO_WEBSOCKETS : NO_UPGRADES);
}

const NO_WEBSOCKETS =
  'This WebSocket is not forwarded: send each call over HTTP instead (POST /v1/responses or /v1/chat/completions, with "stream": true for live output).';
const NO_UPGRADES =
  'Protocol upgrades and CONNECT are not forwarded, because tunneled calls cannot be metered: send each call over HTTP/1.1 to a base URL of this sidecar.';

/**
 * The denial for a WebSocket if its module cannot be loaded, because the installation changed while the sidecar was
 * running.
 */
export const SOCKETS_NOT_LOADED = denial(
  'INVALID',
  'UPGRADE_NOT_FORWARDED',
  'The sidecar failed to load its WebSocket module: restart it, or send each call over HTTP.',
);

/** The denial for creating a batch if the batch module cannot be loaded. */
export const BATCHES_NOT_LOADED = denial(
  'FORBIDDEN',
  'ROUTE_NOT_METERED',
  'The sidecar failed to load its batch module: restart it.',
);

/** The denial for a model call in a format other than JSON, if a rule needs its content. */
export const BODY_NOT_READABLE = denial(
  'INVALID',
  'MALFORMED_REQUEST',
  'A rule needs the request body, but Flyball cannot read its format: send it as JSON, with no content-encoding or one of gzip, deflate, br or zstd.',
);

/** Denies a request for an unknown path. */
export function unknownRoute(detail: string): Denial {
  return denial('INVALID', 'UNKNOWN_ROUTE', detail);
}

/**
 * Denies a body that is too large to read. This applies only if a limit needs its content. `sentBytes` is its
 * compressed size.
 */
export function bodyTooLarge(maxBytes: number, sentBytes = maxBytes): Denial {
  const detail =
    maxDecodedBytes(sentBytes, maxBytes) < maxBytes
      ? `The compressed request body expands more than ${MAX_RATIO} times, so its tokens cannot be counted for a limit: send it uncompressed.`
      : `The request body is larger than ${maxBytes} bytes, so its tokens cannot be counted for a limit: send less, or raise --max-body (FLYBALL_MAX_BODY).`;
  return denial('TOO_LARGE', 'BODY_TOO_LARGE', detail);
}

/** Denies a body that is too large to buffer, although the sidecar needs all of it for an AWS signature. */
export function signedBodyTooLarge(maxBytes: number): Denial {
  const detail = `The request body is larger than ${maxBytes} bytes, so the sidecar cannot sign it: send less, or raise --max-body (FLYBALL_MAX_BODY).`;
  return denial('TOO_LARGE', 'BODY_TOO_LARGE', detail);
}

/** Denies a request whose body does not fit in the memory budget. */
export function tooMuchBuffered(): Denial {
  const detail = 'Send fewer large requests at once and without pauses, or give the sidecar more memory.';
  return denyAtCapacity('TOO_MUCH_HELD', randomJitter(), detail);
}
