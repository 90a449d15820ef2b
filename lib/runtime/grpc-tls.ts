// TLS setup for grpc-js channels.

import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import { type ChannelCredentials, type ChannelOptions, credentials } from '@grpc/grpc-js';

/** Certificates in PEM. */
export type TlsFiles = {
  /** The CAs to trust; undefined = the default CAs. */
  readonly ca: Buffer | undefined;
  /** The client certificate, for servers that request one. */
  readonly own: { readonly cert: Buffer; readonly key: Buffer } | undefined;
};

/**
 * Credentials and options for a channel to this host. grpc-js sends the host as the TLS server name, and Node rejects
 * an IP address there. So for an IP address a dummy name is sent, and the certificate is checked against the address.
 */
export function createTlsChannel(
  host: string,
  { ca, own }: TlsFiles,
): { readonly credentials: ChannelCredentials; readonly options: ChannelOptions } {
  const address = host.replace(/^\[|\]$/g, '');
  const isAddress = isIP(address) !== 0;
  return {
    credentials: credentials.createSsl(
      ca,
      own?.key,
      own?.cert,
      isAddress ? { checkServerIdentity: (_, cert) => checkServerIdentity(address, cert) } : {},
    ),
    options: isAddress ? { 'grpc.ssl_target_name_override': 'address' } : {},
  };
}
