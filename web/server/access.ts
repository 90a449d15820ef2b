// The port that authenticates viewers, and defines what they may see and do.

import type { IncomingMessage } from 'node:http';
import type { SessionReply } from '../../core/page/page-api.ts';
import type { NamespaceScope } from '../../core/page/viewer-context.ts';

export type { NamespaceScope };

export type Viewer = {
  /** The name that acts are recorded under. */
  readonly name: string;
  readonly reads: NamespaceScope;
  /** The namespaces in which buttons are shown. */
  readonly acts: NamespaceScope;
};

/** The status to answer with, and a sentence that names the fix. */
export type AccessDenial = { readonly status: 401 | 403 | 429 | 503; readonly detail: string };

export interface PageAccess {
  readonly proof: SessionReply['proof'];
  /** Authenticates a read request. Never rejects. */
  viewer(request: IncomingMessage): Promise<Viewer | AccessDenial>;
  /** Authenticates a request that changes something, which may need more proof. */
  actor(request: IncomingMessage): Promise<Viewer | AccessDenial>;
  /**
   * Present if users sign in. Returns the `Set-Cookie` value for this token; without a token, the value that signs out.
   */
  signIn?(request: IncomingMessage, token: string | undefined): Promise<string | AccessDenial>;
}
