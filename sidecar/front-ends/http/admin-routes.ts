// The admin routes of a sidecar outside a pod, for the user at the terminal. Routes that change state require
// the confirmation code.

import { CODE_HEADER, type Confirmation, denyUnconfirmed } from '../../../lib/admin/confirmation.ts';
import type { PrivateRoutes } from '../../../lib/runtime/health-server.ts';
import { sendResponse, toJsonResponse } from '../../protocol/response/send-response.ts';
import { fieldValue } from '../../transport/http1/fields.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';

/** `views` handle GET requests, and `actions` handle POST requests. */
export type SidecarAdminRoutes = PrivateRoutes & { readonly confirmation: Confirmation };

const FAILED = {
  status: 500,
  detail: "The operation failed: see this process's terminal output for the cause.",
};

/** Returns a function that responds to the request, or undefined if it is not for an admin route. */
export function findAdminRoute(
  { confirmation, views = {}, actions = {} }: SidecarAdminRoutes,
  { request, response }: Messages,
): (() => void) | undefined {
  const { pathname, searchParams } = new URL(request.target, 'http://127.0.0.1');
  const route = request.method === 'POST' ? actions[pathname] : request.method === 'GET' && views[pathname];
  if (!route) return undefined;
  const send = (status: number, body: unknown): void => sendResponse(response, toJsonResponse(status, body));
  return () => {
    // The header is required even if any code is accepted, because a web page cannot send it.
    const code = fieldValue(request.fields, CODE_HEADER);
    const denial = request.method === 'GET' ? undefined : denyUnconfirmed(confirmation, code);
    if (denial !== undefined) send(denial.status, denial);
    else
      Promise.resolve(searchParams)
        .then(route)
        .then(
          (body) => send(200, body),
          () => send(500, FAILED),
        );
  };
}
