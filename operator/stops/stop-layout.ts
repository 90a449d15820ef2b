// The stops of a control plane, in etcd below /flyball/v1/stops/:
//
//   active                       the current stop list
//   acts/001798222092000         one action, by its revision. Written once, together with `active`.
//   recovered/001798222093000    what one recovery changed, by its revision. Written once, together with `active`.
//   recovery/key                 signs the lists that sidecars get. Backups contain it.
//   recovery/restored-at         the time of the last restore, in milliseconds since 1970
//
// Stops are separate from the registry, so that users can stop an agent even if the policies are invalid or damaged.

import { KEY_PREFIX, type Reading, type StoreChange } from '../store/store.ts';

export const ACTIVE_KEY = `${KEY_PREFIX}v1/stops/active`;
export const ACTIONS_PREFIX = `${KEY_PREFIX}v1/stops/acts/`;
export const RECOVERED_PREFIX = `${KEY_PREFIX}v1/stops/recovered/`;
export const RECOVERY_PREFIX = `${KEY_PREFIX}v1/stops/recovery/`;
export const SIGNING_KEY = `${RECOVERY_PREFIX}key`;
const RESTORED_AT_KEY = `${RECOVERY_PREFIX}restored-at`;

/**
 * How long stop lists from sidecars are accepted after a restore. It equals the time for which a disconnected sidecar
 * is remembered. Backups contain the signing key, but outside this window even an attacker with a backup cannot change
 * stops through a sidecar.
 */
const RECOVERY_MS = 24 * 3_600_000;

/** Returns the write that a restore uses to start the recovery of stops. */
export function toRecoveryStart(wallMs: number): StoreChange {
  return { kind: 'put', key: RESTORED_AT_KEY, value: String(Math.floor(wallMs)) };
}

/** Whether sidecars may still report lost stops, given the keys below RECOVERY_PREFIX. */
export function isRecovering({ entries }: Reading, wallMs: number): boolean {
  return entries.some(({ key, value }) => key === RESTORED_AT_KEY && wallMs < Number(value) + RECOVERY_MS);
}

/** The key of a record below ACTIONS_PREFIX or RECOVERED_PREFIX. */
export function recordKey(prefix: string, revision: number): string {
  return prefix + String(revision).padStart(15, '0');
}

/** The revision in a key that `recordKey` made. */
export function revisionOf(key: string): number {
  return Number(key.slice(key.lastIndexOf('/') + 1));
}
