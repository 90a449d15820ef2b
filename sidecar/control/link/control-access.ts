// Reads the credentials with which a sidecar and the control plane authenticate each other.

import { type ChannelCredentials, type ChannelOptions, credentials, Metadata } from '@grpc/grpc-js';
import { isLoopback } from '../../../lib/runtime/loopback.ts';
import { oddCharacterHint } from '../../../lib/runtime/odd-character.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { readCertificates, readCredential } from '../../../lib/wire/channel.ts';
import { hostOf } from '../../settings/control-addresses.ts';
import type { SidecarSettings } from '../../settings/settings.ts';

/** The credentials used to open a stream. */
export type StreamAccess = {
  readonly credentials: ChannelCredentials;
  readonly metadata: Metadata;
  readonly options: ChannelOptions;
};

type AccessFiles = Pick<SidecarSettings, 'controlCa' | 'controlCert' | 'controlKey' | 'controlToken'>;

/**
 * Reads the credential files named in the settings. Call it for each stream, because certificates and tokens are
 * rotated. `address` is HOST:PORT.
 * @throws Problem (INVALID) if a file is unusable, or (FORBIDDEN) for an unencrypted connection to another machine.
 */
export async function readAccess(
  files: AccessFiles,
  address: string,
  isEncrypted: boolean,
): Promise<StreamAccess> {
  if (!isEncrypted && !isLoopback(hostOf(address)))
    throw new Problem('FORBIDDEN', 'a control replica on another machine requires https://');
  const metadata = new Metadata();
  const token = await readCredential(files.controlToken);
  if (token !== null)
    metadata.set('authorization', `Bearer ${toToken(token.toString(), files.controlToken)}`);
  if (!isEncrypted) return { credentials: credentials.createInsecure(), metadata, options: {} };
  const certificates = await readCertificates(
    [files.controlCa, files.controlCert, files.controlKey],
    hostOf(address),
    (cert, key) =>
      `invalid certificate or key in --control-ca, --control-cert or --control-key${oddCharacterHint(cert, '--control-cert')}${oddCharacterHint(key, '--control-key')}`,
  );
  return { ...certificates, metadata };
}

function toToken(text: string, path = ''): string {
  const token = text.trim();
  if (/^[ -~]*$/.test(token)) return token;
  throw new Problem(
    'INVALID',
    `the file ${path} must contain one token, as a single line of ASCII${oddCharacterHint(text)}`,
  );
}
