// Decides whether a command can use a running sidecar, whatever their releases are.
//
// The join protocol is the routes and views that a run uses. A new feature gets an optional field in `/v1/about`, and
// leaves the protocol's version as it is. Only an incompatible change needs a new one.

import { listOf } from '../../core/common/plain-value.ts';

/** The version that this build speaks. */
export const JOIN_PROTOCOL = 1;

/** The step to take for a process that is older than every supported version. */
export const UPGRADE_FIRST = 'upgrade it to 0.7 first';

/** The fields of `/v1/about` that say what a server speaks. They may come from any program. */
type ServerVersions = { readonly flyball?: unknown; readonly joinProtocols?: unknown };

/** Whether a run of this build can join the server. */
export function isJoinable({ joinProtocols }: ServerVersions): boolean {
  return listOf(joinProtocols).includes(JOIN_PROTOCOL);
}

/** If the server is older than 0.7, returns a phrase to follow its name, with the step to take. */
export function describeTooOld({ flyball, joinProtocols }: ServerVersions): string | undefined {
  return typeof flyball === 'string' && joinProtocols === undefined
    ? `runs flyball ${flyball}, which is no longer supported: ${UPGRADE_FIRST}`
    : undefined;
}
