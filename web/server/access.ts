// The interface that authenticates web UI users and determines their permissions.

import type { IncomingMessage } from 'node:http';
import type { SessionReply } from '../../core/page/page-api.ts';
import type { NamespaceScope } from '../../core/page/viewer-context.ts';

export type { NamespaceScope };

export type Viewer = {
  /** The name that actions are recorded under. */
  readonly name: string;
  readonly reads: NamespaceScope;
  /** The namespaces in which the viewer may make changes. */
  readonly acts: NamespaceScope;
};

/** The HTTP status to respond with, and a message that includes the fix. */
export type AccessDenial = { readonly status: 401 | 403 | 429 | 503; readonly detail: string };

export interface PageAccess {
  readonly proof: SessionReply['proof'];
  /**
   * Authenticates a read request. Never rejects.
   *
   * @example
   * const viewer = await access.viewer(request);
   * if ('status' in viewer) response.writeHead(viewer.status).end(viewer.detail);
   */
  viewer(request: IncomingMessage): Promise<Viewer | AccessDenial>;
  /** Authenticates a write request, which may require additional credentials. */
  actor(request: IncomingMessage): Promise<Viewer | AccessDenial>;
  /**
   * Returns the `Set-Cookie` value that signs in with this token. Without a token, returns the value that signs out.
   * Defined only if sign-in is supported.
   */
  signIn?(request: IncomingMessage, token: string | undefined): Promise<string | AccessDenial>;
}
