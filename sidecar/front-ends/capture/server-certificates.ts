// Selects the certificate for the host name that a TLS client asks for.

import type { SecureContext, TlsOptions } from 'node:tls';
import { coversHost } from '../../../core/providers/hosts.ts';
import type { CaptureCertificates, ServerCertificate } from './captured.ts';

/** The options of a TLS server. A client that names no certified host gets the first certificate. */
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
