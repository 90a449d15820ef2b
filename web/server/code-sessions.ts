// Remembers the confirmation codes that a person has entered in a browser tab, so that each is needed only once.
//
// The codes stay in this process's memory. The tab gets a random token, which is useless once this process has ended:
// another program may then listen on the same port, and read what the tab has stored. The token is sent in a header,
// because a browser would send a cookie to every port of 127.0.0.1.

import { randomBytes } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import { PAGE_SESSION_HEADER } from '../../core/page/page-api.ts';

const MAX_SESSIONS = 64;
const MAX_CODES = 256;

export class CodeSessions {
  readonly #sessions = new BoundedMap<BoundedMap<string>>(MAX_SESSIONS);

  /** Returns the codes of the request's session, by the process that has accepted each. Empty without a session. */
  codesOf(request: IncomingMessage): ReadonlyMap<string, string> {
    return this.#sessions.get(tokenOf(request)) ?? new Map();
  }

  /** Adds a code that `process` has accepted to the request's session, or to a new one. Returns the session's token. */
  add(request: IncomingMessage, process: string, code: string): string {
    const known = this.#sessions.get(tokenOf(request));
    // Never adopt an unknown token, which another program may have chosen.
    const token = known === undefined ? randomBytes(32).toString('base64url') : tokenOf(request);
    this.#sessions.setNewest(token, (known ?? new BoundedMap<string>(MAX_CODES)).set(process, code));
    return token;
  }
}

function tokenOf({ headers }: IncomingMessage): string {
  return String(headers[PAGE_SESSION_HEADER]);
}
