// Decides what each account on this machine may do at a sidecar's HTTP port.

import type { Denial } from '../../../core/denial/denial.ts';
import { isFromOtherPage } from '../../../lib/runtime/request-problem.ts';
import {
  ACCOUNT_NOT_ALLOWED,
  type Accounts,
  describeOwner,
} from '../../../lib/runtime/sockets/local-peer.ts';
import { denial, identityInvalid } from '../../call/denials.ts';
import { sendResponse, toJsonResponse } from '../../protocol/response/send-response.ts';
import { TASKS_PATH } from '../../tasks/http/task-responses.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import { CAPTURED_PATH } from './forward-front-end.ts';
import { RESERVATIONS_PATH } from './reservation-routes.ts';

/** The accounts, besides the owner, that may use each kind of route. */
export type PortAccess = {
  /** Who may use the port at all. */
  readonly callers: Accounts;
  /** Who may read the limits, usage, decisions and tasks of an agent. */
  readonly agents: Accounts;
  /** Who may use the admin routes, and see all agents. */
  readonly admins: Accounts;
  /** False at a gateway, whose callers must use its own port. */
  readonly servesCalls: boolean;
};

/** The denial of a call from another account, at a port that lends a key or a token. */
export function accountNotAllowed(): Denial {
  return denial(
    'FORBIDDEN',
    ACCOUNT_NOT_ALLOWED,
    `This port may lend a credential, so it serves only ${describeOwner()}, and no web page. To allow an agent's account, pass --accounts UID.`,
  );
}

/** The denial of a call at a gateway's port for administration. */
export const NOT_THE_GATEWAY_PORT = identityInvalid(
  'A gateway serves calls only at its --listen address: send the call there, with a token or a client certificate.',
);

/**
 * Calls `proceed` if the request comes from the owner, from one of `accounts` or from a gateway's authenticated caller,
 * and otherwise `deny`. Calls neither if the client has disconnected meanwhile.
 */
export function checkAccount(
  messages: Messages,
  accounts: Accounts,
  proceed: () => void,
  deny: () => void,
): void {
  const { request, connection } = messages;
  if (accounts === 'any' || request.authenticated !== undefined) proceed();
  // The owner's browser would also send the requests of a page that another account serves on this machine.
  else if (request.target.startsWith('/') && isFromOtherPage(request.fields)) deny();
  else
    void Promise.resolve(connection.peer?.isTrusted(accounts)).then((isTrusted) => {
      if (connection.isOpen) (isTrusted ? proceed : deny)();
    });
}

/** Denies a request that is not a call, and so is not recorded. */
export function denyView({ response }: Messages): void {
  const detail = `Only ${describeOwner()} may use this route, and no web page: see docs/guides/shared-machine.md.`;
  sendResponse(
    response,
    toJsonResponse(403, { status: 403, detail }, [['flyball-reason', ACCOUNT_NOT_ALLOWED]]),
  );
}

/** Whether this path of the sidecar's own is part of a call. Another account finds only its own tasks. */
export function isPartOfCall(path: string): boolean {
  return path.startsWith(RESERVATIONS_PATH) || path.startsWith(`${TASKS_PATH}/`) || path === CAPTURED_PATH;
}

/** Returns who may use a path of the sidecar's own, other than an admin route. A new path is closed to other accounts. */
export function accountsFor({ callers, agents, admins }: PortAccess, path: string): Accounts {
  if (path === '/v1/about' || isPartOfCall(path)) return callers;
  return path === '/v1/top' ? admins : agents;
}
