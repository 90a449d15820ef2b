import { denyAtCapacity } from '../../../core/denial/capacity.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import { denial, randomJitter } from '../../call/denials.ts';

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

/** The path that an agent card gets in place of a URL that is under no upstream. */
export const UNROUTED_AGENT_PATH = '/v1/unrouted-agent';

/** The denial at that path. */
export const UNROUTED_AGENT = unknownRoute(
  "The URL in this agent's card is under no upstream, so Flyball cannot govern calls to it: pass that URL to --upstream.",
);

/** Denies a request for an unknown path. */
export function unknownRoute(detail: string): Denial {
  return denial('INVALID', 'UNKNOWN_ROUTE', detail);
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
