// How a client connects to a control replica: a sidecar to its control plane, and a cluster to its hub.

import { isIP } from 'node:net';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { type ChannelCredentials, type ChannelOptions, credentials } from '@grpc/grpc-js';
import { Problem } from '../runtime/problem.ts';
import { readTextFile } from '../runtime/text-file.ts';
import { MAX_RESPONSE_BYTES } from './policies-message.ts';

export const CHANNEL_OPTIONS = {
  // A replica is considered unavailable if it is silent for the keepalive time plus the keepalive timeout.
  // Replicas rely on these pings too: see operator/sidecars/silence-watch.ts.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  'grpc.max_receive_message_length': MAX_RESPONSE_BYTES,
  // The proxy in the environment is only for the calls of agents.
  'grpc.enable_http_proxy': 0,
  'grpc.service_config_disable_resolution': 1,
  'grpc.enable_retries': 0,
  // Give each client a separate connection, so that the caller controls retries and each new client rereads the
  // credentials.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_channelz': 0,
};

/**
 * Reads the certificates for a connection to `host`. `describe` builds the error message for invalid certificates or
 * keys.
 *
 * @throws Problem (INVALID) if a file is unusable.
 */
export async function readCertificates(
  paths: readonly [ca: string | undefined, cert: string | undefined, key: string | undefined],
  host: string,
  describe: (cert: string, key: string) => string,
): Promise<{ readonly credentials: ChannelCredentials; readonly options: ChannelOptions }> {
  const [ca, cert, key] = await Promise.all(paths.map(readCredential));
  // grpc-js sends an IP address as the server name, which Node rejects (RFC 6066 allows only host names). The
  // certificate is still checked against the address.
  const options = isIP(host) === 0 ? {} : { 'grpc.ssl_target_name_override': 'localhost' };
  const verify = {
    checkServerIdentity: (_: string, peer: PeerCertificate) => checkServerIdentity(host, peer),
  };
  try {
    return { credentials: credentials.createSsl(ca, key, cert, verify), options };
  } catch (error) {
    throw new Problem('INVALID', describe(`${cert}`, `${key}`), error);
  }
}

/**
 * Reads a credential file, or returns null if there is no path.
 *
 * @throws Problem (INVALID) if the file is unusable.
 */
export async function readCredential(path: string | undefined): Promise<Buffer | null> {
  if (path === undefined) return null;
  try {
    return Buffer.from(await readTextFile(path));
  } catch (error) {
    throw new Problem('INVALID', `failed to read ${path}`, error);
  }
}
