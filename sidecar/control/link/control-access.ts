// Reads the credentials with which a sidecar and the control plane authenticate each other.

import { isIP } from 'node:net';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { type ChannelCredentials, type ChannelOptions, credentials, Metadata } from '@grpc/grpc-js';
import { isLoopback } from '../../../runtime/loopback.ts';
import { oddCharacterHint } from '../../../runtime/odd-character.ts';
import { Problem } from '../../../runtime/problem.ts';
import { readTextFile } from '../../../runtime/text-file.ts';
import { hostOf } from '../../settings/control-addresses.ts';
import type { SidecarSettings } from '../../settings/settings.ts';

/** What a stream is opened with. */
export type StreamAccess = {
  readonly credentials: ChannelCredentials;
  readonly metadata: Metadata;
  readonly options: ChannelOptions;
};

type AccessFiles = Pick<SidecarSettings, 'controlCa' | 'controlCert' | 'controlKey' | 'controlToken'>;

/**
 * Reads the files named in the settings. Call it for each stream, because certificates and tokens are rotated.
 * `address` is HOST:PORT. Throws a Problem: INVALID for an unusable file, FORBIDDEN for plain text to another machine.
 */
export async function readAccess(
  files: AccessFiles,
  address: string,
  isEncrypted: boolean,
): Promise<StreamAccess> {
  if (!isEncrypted && !isLoopback(hostOf(address)))
    throw new Problem('FORBIDDEN', 'a replica on another machine is reached by https:// alone');
  const metadata = new Metadata();
  const token = await read(files.controlToken);
  if (token !== null)
    metadata.set('authorization', `Bearer ${toToken(token.toString(), files.controlToken)}`);
  if (!isEncrypted) return { credentials: credentials.createInsecure(), metadata, options: {} };
  return { ...(await readCertificates(files, hostOf(address))), metadata };
}

function toToken(text: string, path = ''): string {
  const token = text.trim();
  if (/^[ -~]*$/.test(token)) return token;
  throw new Problem(
    'INVALID',
    `the file ${path} must hold one token, as one line of ASCII${oddCharacterHint(text)}`,
  );
}

async function readCertificates(
  files: AccessFiles,
  host: string,
): Promise<Pick<StreamAccess, 'credentials' | 'options'>> {
  const [ca, cert, key] = await Promise.all([
    read(files.controlCa),
    read(files.controlCert),
    read(files.controlKey),
  ]);
  // grpc-js sends an IP address as the server name, which Node rejects (RFC 6066 allows only host names). The
  // certificate is still checked against the address.
  const options = isIP(host) === 0 ? {} : { 'grpc.ssl_target_name_override': 'localhost' };
  const verify = {
    checkServerIdentity: (_: string, peer: PeerCertificate) => checkServerIdentity(host, peer),
  };
  try {
    return { credentials: credentials.createSsl(ca, key, cert, verify), options };
  } catch (error) {
    const message = `the files of --control-ca, --control-cert and --control-key are no certificates and key${oddCharacterHint(`${cert}`, '--control-cert')}${oddCharacterHint(`${key}`, '--control-key')}`;
    throw new Problem('INVALID', message, error);
  }
}

async function read(path: string | undefined): Promise<Buffer | null> {
  if (path === undefined) return null;
  try {
    return Buffer.from(await readTextFile(path));
  } catch (error) {
    throw new Problem('INVALID', `the file ${path} cannot be read`, error);
  }
}
