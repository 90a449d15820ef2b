// Decides which admin actions of a replica need its confirmation code. An agent beside `flyball control` may run under
// the same account, so only an action that restricts agents needs none.

import { isSameTarget } from '../core/stops/stop-action.ts';
import { type ReplicaAdmin, ROUTES } from '../lib/admin/admin.ts';
import { CODE_HEADER, type Confirmation, denyUnconfirmed } from '../lib/admin/confirmation.ts';
import type { ActionRequest, HealthServerOptions } from '../lib/runtime/health-server.ts';
import type { Accounts } from '../lib/runtime/sockets/local-peer.ts';

type Stops = Pick<ReplicaAdmin, 'stops'>;

/** `accounts` are trusted besides the owner. */
export type Admins = { readonly confirmation: Confirmation; readonly accounts: Accounts | undefined };

/** Returns the options that guard the admin routes of the health port. */
export function toAdminAccess(
  admins: Admins | undefined,
  admin: Stops,
): Pick<HealthServerOptions, 'accounts' | 'denyAction'> {
  if (admins === undefined) return {};
  const { confirmation, accounts } = admins;
  return {
    accounts,
    denyAction: async (action) =>
      confirmation.kind === 'none' || (await onlyRestricts(action, admin))
        ? undefined
        : denyUnconfirmed(confirmation, action.headers[CODE_HEADER]?.toString()),
  };
}

async function onlyRestricts({ path, query }: ActionRequest, admin: Stops): Promise<boolean> {
  if (ROUTES.recordKeys.paths.includes(path))
    return (
      ROUTES.recordKeys.parseRequest(query, path)?.input.records.every(({ kind }) => kind !== 'cap') === true
    );
  const stop = ROUTES.stop.paths.includes(path) ? ROUTES.stop.parseRequest(query, path)?.input : undefined;
  if (stop?.kind !== 'stop') return false;
  // A stop replaces the one with the same target, and so could end it early.
  return !(await admin.stops()).some(
    (other) => isSameTarget(other.target, stop.target) && other.untilMs > stop.untilMs,
  );
}
