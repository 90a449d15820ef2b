// Reads the client certificate of a connection.

import { hash } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import { CLEAN_ID } from '../../../../core/call/call.ts';

/** A verified client certificate. `caDigest` identifies the CAs that verified it. */
export type ClientCertificate = {
  readonly user: string;
  readonly serialNumber: string;
  readonly caDigest: string;
};

/** Identifies the CA certificates that verify clients. */
export function toCaDigest(pem: string | undefined): string {
  return hash('sha256', pem?.trim() ?? '');
}

/** Returns the certificate, an error message if it is not valid, or undefined if the client sent none. */
export function readCertificate(
  socket: TLSSocket,
  caDigest: string,
  nowMs: number,
): ClientCertificate | string | undefined {
  // The certificate is null once the socket has closed, and empty if the client sent none.
  const certificate = socket.getPeerCertificate();
  if (certificate?.raw === undefined) return undefined;
  if (!socket.authorized) return `The client certificate was rejected (${socket.authorizationError}).`;
  // Check expiry on every request, because a connection may outlive its certificate.
  if (Date.parse(certificate.valid_to) < nowMs) return 'The client certificate has expired.';
  const user = certificate.subject?.CN;
  return typeof user === 'string' && CLEAN_ID.test(user)
    ? { user, serialNumber: certificate.serialNumber, caDigest }
    : 'The client certificate must have exactly one common name (CN), which identifies the user.';
}
