// The interface that authenticates web UI users and determines their permissions.

import type { IncomingMessage } from 'node:http';
import type { SessionReply } from '../../core/page/page-api.ts';
import type { NamespaceScope } from '../../core/page/viewer-context.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { PageActions } from './page-source.ts';

export type { NamespaceScope };

export type Viewer = {
  /** The name that actions are recorded under. */
  readonly name: string;
  readonly reads: NamespaceScope;
  /** The namespaces in which the viewer may make changes. */
  readonly acts: NamespaceScope;
};

/** `actions` replace those of the source, if they need the credentials of this request. */
export type Actor = Viewer & { readonly actions?: PageActions };

/** Thrown by an action that needs the confirmation code of another process. See `ProblemReply.process`. */
export class CodeRequired extends Problem {
  readonly process: string;

  constructor(message: string, process: string) {
    super('UNAUTHENTICATED', message);
    this.process = process;
  }
}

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
  actor(request: IncomingMessage): Promise<Actor | AccessDenial>;
  /**
   * Checks the confirmation code of `process`, and returns the token of a session that has it. `code` is encoded as in
   * a header. Defined only if actions need a code.
   */
  enterCode?(request: IncomingMessage, code: string, process: string): Promise<string | AccessDenial>;
  /**
   * Returns the `Set-Cookie` value that signs in with this token. Without a token, returns the value that signs out.
   * Defined only if sign-in is supported.
   */
  signIn?(request: IncomingMessage, token: string | undefined): Promise<string | AccessDenial>;
}
