// Who may connect to a replica: the port. `control-access.ts` goes by files, `kube/pod-access.ts` by what Kubernetes says.

import type { Server, Socket } from 'node:net';
import type { Metadata } from '@grpc/grpc-js';

/** Whom a stream may speak for. */
export type ProvenIdentity = {
  readonly namespace: string;
  readonly name: string;
  /** Unlike that of every other pod, also of one that had its name before. */
  readonly podUid: string;
  /** Where the pod runs; left out where its token does not say. */
  readonly node?: string;
};

export interface SidecarAccess {
  /** A server that gives connections to `accept`, decrypted. */
  createServer(accept: (socket: Socket) => void): Server;
  /**
   * Who a caller is for certain; `anybody`: it may say what it likes. Rejects with a Problem (UNAUTHENTICATED) for one that may not
   * connect.
   */
  identify(metadata: Metadata): Promise<ProvenIdentity | 'anybody'>;
  close(): void;
}

/** How sidecars are served over TLS. Who does not finish the handshake in time holds a place for nothing. */
export const TLS_PORT = { noDelay: true, ALPNProtocols: ['h2'], handshakeTimeout: 10_000 };

/** The token of an authorization header. */
export function toToken(authorization: string): string {
  return authorization.replace(/^Bearer /i, '');
}
