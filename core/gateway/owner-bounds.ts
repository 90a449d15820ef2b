// The format and the bounds of a gateway's records of who owns which stored object.

import { freeForCaller } from '../common/caller-share.ts';
import { DAY_MS } from '../common/time-units.ts';

export const OWNERS_FORMAT = 1;
export const SECRET_BYTES = 32;

export const MAX_KEYS_PER_LOOKUP = 1_000;
const OBJECT_KEY = /^[\x20-\x7e]{1,256}$/;

/** The maximum number of owner records of one user, of one gateway, and of all gateways of a control plane. */
export const MAX_OBJECTS = { user: 50_000, gateway: 250_000, all: 1_000_000 } as const;

/**
 * How long a batch, an operation or an upload in parts has its owner. It is longer than providers keep the results that
 * have no record of their own: six weeks at Gemini, and 29 days at Anthropic.
 */
export const JOB_RECORD_MS = 60 * DAY_MS;

export type ObjectCounts = Readonly<Record<keyof typeof MAX_OBJECTS, number>>;

/** Explains why these are not valid keys for one request; undefined if they are. */
export function objectKeysProblem(keys: readonly string[]): string | undefined {
  if (keys.length > MAX_KEYS_PER_LOOKUP)
    return `at most ${MAX_KEYS_PER_LOOKUP} objects can be looked up at once`;
  return keys.every((key) => OBJECT_KEY.test(key))
    ? undefined
    : 'the key of a stored object must have 1 to 256 printable ASCII characters';
}

/** Explains why a user has no room for another record; undefined if there is room. A user gets only a fair share. */
export function objectRoomProblem(counts: ObjectCounts, bounds: ObjectCounts): string | undefined {
  if (counts.user >= bounds.user)
    return `a user may have at most ${bounds.user} stored objects: delete files that you no longer need`;
  // Any sidecar can act as a gateway, so each gateway also gets only a fair share of the control plane's room.
  const free = Math.min(
    bounds.gateway - counts.gateway,
    freeForCaller(bounds.all - counts.all, counts.gateway),
  );
  if (free <= 0)
    return 'the gateway cannot record more stored objects: its users must delete files that they no longer need';
  return freeForCaller(free, counts.user) === 0
    ? "the gateway's remaining room for stored objects is reserved for users who have fewer: delete files that you no longer need"
    : undefined;
}
