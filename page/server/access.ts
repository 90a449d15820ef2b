// The port that says who looks at the page, and what they may see and do.

import type { IncomingMessage } from 'node:http';
import type { SessionReply } from '../../core/page/page-api.ts';
import type { Reach } from '../../core/page/sight.ts';

export type { Reach };

export type Viewer = {
  /** As acts are recorded. */
  readonly name: string;
  readonly reads: Reach;
  /** Where buttons are shown. */
  readonly acts: Reach;
};

/** The status to answer with, and a sentence that names the fix. */
export type AccessDenial = { readonly status: 401 | 403 | 429 | 503; readonly detail: string };

export interface PageAccess {
  readonly proof: SessionReply['proof'];
  /** Who sends a request that reads. Never rejects. */
  viewer(request: IncomingMessage): Promise<Viewer | AccessDenial>;
  /** The same for one that changes something, which may need more proof. */
  actor(request: IncomingMessage): Promise<Viewer | AccessDenial>;
  /** Where people sign in: the value of `Set-Cookie` for this token; without one, the value that signs out. */
  signIn?(request: IncomingMessage, token: string | undefined): Promise<string | AccessDenial>;
}
