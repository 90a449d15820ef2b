// The certificates of a hub and its clusters.

import { mkdirSync, readFileSync } from 'node:fs';
import type { Authority } from '../../certificate.ts';
import type { Folder } from '../../folder.ts';

/**
 * Writes a cluster's `--hub-tls` folder and returns its path. `trusted` is the CA that signed the hub's certificate.
 */
export async function writeHubTls(
  folder: Folder,
  cluster: string,
  signer: Authority,
  trusted = signer,
): Promise<string> {
  const { certFile, keyFile } = await signer.issue(cluster);
  const files = { 'ca.crt': trusted.certFile, 'tls.crt': certFile, 'tls.key': keyFile };
  mkdirSync(folder.pathOf(cluster), { recursive: true });
  for (const [name, from] of Object.entries(files)) folder.write(`${cluster}/${name}`, readFileSync(from));
  return folder.pathOf(cluster);
}
