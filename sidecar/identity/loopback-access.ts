// Access control for the web UI of `flyball run` and `flyball serve`: the owning account may read, and changes also
// require the confirmation code.

import type { IncomingMessage } from 'node:http';
import { CODE_HEADER, type Confirmation, isConfirmed } from '../../lib/admin/confirmation.ts';
import { isLoopback } from '../../lib/runtime/loopback.ts';
import { describeOwner, LocalPeer, OWNER_ONLY } from '../../lib/runtime/sockets/local-peer.ts';
import type { AccessDenial, PageAccess, Viewer } from '../../web/server/access.ts';
import { CodeSessions } from '../../web/server/code-sessions.ts';

const PROOFS = { code: 'code', hash: 'code', none: 'none', unseen: 'never' } as const;

/** The denial of a confirmation code that does not match. */
export const WRONG_CODE: AccessDenial = { status: 401, detail: 'Incorrect confirmation code.' };

const DENIALS = {
  host: {
    status: 403,
    detail: 'This page is available only from this machine: open it at 127.0.0.1 or localhost.',
  },
  unseen: {
    status: 403,
    detail: 'The page is read-only: no confirmation code is available, because this process has no terminal.',
  },
  code: {
    status: 401,
    detail: 'Enter the confirmation code. It is shown in the terminal where Flyball is running.',
  },
  hash: { status: 401, detail: 'Enter the confirmation code that you chose for --confirmation.' },
} as const satisfies Record<string, AccessDenial>;

/** Creates the access check. Changes made with the confirmation code are attributed to `name`. `accounts` are trusted like the owner. */
export function createLoopbackAccess(
  confirmation: Confirmation,
  name: string,
  accounts = OWNER_ONLY,
): PageAccess {
  const viewer: Viewer = { name, reads: 'all', acts: confirmation.kind === 'unseen' ? new Set() : 'all' };
  const checkCode = (code: string | string[] | undefined): AccessDenial | undefined => {
    if (confirmation.kind === 'none') return undefined;
    if (confirmation.kind === 'unseen') return DENIALS.unseen;
    if (typeof code === 'string' && code !== '')
      return isConfirmed(confirmation, code) ? undefined : WRONG_CODE;
    // Show the code again, because it may have scrolled away, or be hidden by the agent's own screen.
    if (confirmation.kind === 'code') confirmation.onMismatch?.();
    return DENIALS[confirmation.kind];
  };
  const sessions = new CodeSessions();
  return {
    proof: PROOFS[confirmation.kind],
    viewer: async (request) => (await checkOwner(request, accounts)) ?? viewer,
    actor: async (request) =>
      (await checkOwner(request, accounts)) ??
      checkCode(request.headers[CODE_HEADER] ?? sessions.codesOf(request).get('')) ??
      viewer,
    enterCode: async (request, code) =>
      (await checkOwner(request, accounts)) ?? checkCode(code) ?? sessions.add(request, '', code),
  };
}

/** Resolves to a denial unless the request comes from the owner or from `accounts`, and is meant for this machine. */
export async function checkOwner(
  request: IncomingMessage,
  accounts = OWNER_ONLY,
): Promise<AccessDenial | undefined> {
  if (await LocalPeer.of(request.socket).isTrusted(accounts)) return checkHost(request);
  const fix = 'To allow yours, start Flyball with --accounts UID.';
  return { status: 403, detail: `This page is available only to ${describeOwner()}. ${fix}` };
}

/**
 * Guards against DNS rebinding, in which a website's host name resolves to 127.0.0.1 and the browser sends that name as
 * the Host. Any port is accepted, because the port may be forwarded.
 */
function checkHost({ headers: { host = '' } }: IncomingMessage): AccessDenial | undefined {
  const name = host
    .toLowerCase()
    .replace(/:\d+$/, '')
    .replace(/^\[(.*)\]$/, '$1');
  return isLoopback(name) ? undefined : DENIALS.host;
}
