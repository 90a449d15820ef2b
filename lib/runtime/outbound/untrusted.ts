// Recognizes the TLS errors that trusting an additional CA would fix.

/** OpenSSL's codes for a certificate that no trusted CA has signed. */
const UNTRUSTED_CODES: ReadonlySet<string> = new Set([
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
]);

/** Whether a connection failed because no trusted CA has signed the server's certificate. */
export function isUntrustedCertificate({ code = '' }: Pick<NodeJS.ErrnoException, 'code'>): boolean {
  return UNTRUSTED_CODES.has(code);
}
