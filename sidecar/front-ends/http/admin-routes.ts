// The admin routes of `flyball run` and `flyball serve`, for the user at the terminal. Routes that change state require
// the confirmation code.

import { CODE_HEADER, type Confirmation, isConfirmed } from '../../../lib/admin/confirmation.ts';
import type { PrivateRoutes } from '../../../lib/runtime/health-server.ts';
import { sendResponse, toJsonResponse } from '../../protocol/response/send-response.ts';
import { fieldValue } from '../../transport/http1/fields.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';

/** `views` handle GET requests, and `actions` handle POST requests. */
export type SidecarAdminRoutes = PrivateRoutes & { readonly confirmation: Confirmation };

/**
 * Responds to an admin route, or returns false if the path is not one. Sends 401 if the confirmation code is wrong or
 * missing, and 403 if the process has not displayed a code.
 */
export function serveAdminRoute(
  { confirmation, views = {}, actions = {} }: SidecarAdminRoutes,
  { request, response }: Messages,
): boolean {
  const { pathname, searchParams } = new URL(request.target, 'http://127.0.0.1');
  const route = request.method === 'POST' ? actions[pathname] : request.method === 'GET' && views[pathname];
  if (!route) return false;
  const send = (status: number, body: unknown): void => sendResponse(response, toJsonResponse(status, body));
  // The header is required even if any code is accepted, because a web page cannot send it.
  const code = fieldValue(request.fields, CODE_HEADER);
  if (request.method === 'GET' || (code !== undefined && isConfirmed(confirmation, code)))
    Promise.resolve(searchParams)
      .then(route)
      .then(
        (body) => send(200, body),
        () =>
          send(500, {
            status: 500,
            detail: "The operation failed: see this process's terminal output for the cause.",
          }),
      );
  else if (confirmation.kind === 'unseen')
    send(403, {
      status: 403,
      detail: 'No confirmation code is available, because this process has no terminal.',
    });
  else
    send(401, {
      status: 401,
      detail: `This action requires the confirmation code: send it in the ${CODE_HEADER} header.`,
    });
  return true;
}
