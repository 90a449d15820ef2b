// The interface that authenticates sidecars. One implementation uses files, the other Kubernetes tokens.

import type { Server, Socket } from 'node:net';
import type { Metadata } from '@grpc/grpc-js';

/** The verified identity of a stream. */
export type VerifiedIdentity = {
  readonly namespace: string;
  readonly name: string;
  /** The pod's uid, which is unique even among pods that had the same name. */
  readonly podUid: string;
  /** The node of the pod; absent if the token does not name it. */
  readonly node?: string;
  /** The service account of the pod. */
  readonly serviceAccount?: string;
};

export interface SidecarAccess {
  /** Creates a server that passes decrypted connections to `accept`. */
  createServer(accept: (socket: Socket) => void): Server;
  /**
   * Returns the verified identity of a caller, or `anybody` if the caller may use any name.
   *
   * @throws Problem (UNAUTHENTICATED) if the caller may not connect
   * @example
   * const verified = await access.identify(call.metadata);
   * const namespace = verified === 'anybody' ? undefined : verified.namespace;
   */
  identify(metadata: Metadata): Promise<VerifiedIdentity | 'anybody'>;
  close(): void;
}

/** TLS options of the port for sidecars. The timeout frees connections whose handshake stalls. */
export const TLS_PORT = { noDelay: true, ALPNProtocols: ['h2'], handshakeTimeout: 10_000 };

/** The token of an authorization header. */
export function toToken(authorization: string): string {
  return authorization.replace(/^Bearer /i, '');
}
