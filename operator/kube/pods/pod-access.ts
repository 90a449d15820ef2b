// Authenticates sidecars by the identity of their pods.

import type { Socket } from 'node:net';
import { createServer, type Server } from 'node:tls';
import type { Metadata } from '@grpc/grpc-js';
import type { Clock } from '../../../lib/runtime/clock.ts';
import {
  type SidecarAccess,
  TLS_PORT,
  toToken,
  type VerifiedIdentity,
} from '../../sidecars/sidecar-access.ts';
import type { Certificates } from '../certificates/certificates.ts';
import type { PodIdentities } from './pod-identity.ts';

/** Serves TLS with the operator's certificate, and verifies service account tokens. */
export class PodAccess implements SidecarAccess {
  readonly #certificates: Certificates;
  readonly #identities: PodIdentities;
  readonly #clock: Clock;
  #server: Server | undefined;

  constructor(certificates: Certificates, identities: PodIdentities, clock: Clock) {
    this.#certificates = certificates;
    this.#identities = identities;
    this.#clock = clock;
  }

  createServer(accept: (socket: Socket) => void): Server {
    const { cert, key } = this.#certificates.own;
    this.#server = createServer({ ...TLS_PORT, minVersion: 'TLSv1.3', cert, key }, accept);
    return this.#server;
  }

  identify(metadata: Metadata): Promise<VerifiedIdentity> {
    const [given = ''] = metadata.get('authorization');
    return this.#identities.resolve(toToken(String(given)), this.#clock.nowMs());
  }

  /** Switches to the new certificate. Open connections keep the old one. */
  renew(): void {
    this.#server?.setSecureContext(this.#certificates.own);
  }

  close(): void {}
}
