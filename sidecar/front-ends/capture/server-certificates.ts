// Selects the certificate for the host name that a TLS client asks for.

import type { SecureContext, TlsOptions } from 'node:tls';
import { coversHost } from '../../../core/providers/hosts.ts';
import type { CaptureCertificates, ServerCertificate } from './captured.ts';

/** Returns the options for a TLS server. If no certificate matches the client's SNI name, the first one is used. */
export function toServerOptions({ servers, key }: CaptureCertificates): TlsOptions {
  const contexts = new Map<ServerCertificate, SecureContext>();
  const contextOf = (server: ServerCertificate): SecureContext => {
    const context =
      contexts.get(server) ??
      process.getBuiltinModule('node:tls').createSecureContext({ cert: server.cert, key });
    contexts.set(server, context);
    return context;
  };
  return {
    key,
    cert: servers[0]?.cert,
    SNICallback: (servername, done) => {
      const host = servername.toLowerCase().replace(/\.$/, '');
      const server = servers.find(({ names }) => coversHost(names, host));
      done(null, server && contextOf(server));
    },
  };
}
