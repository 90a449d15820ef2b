import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { readPeerMembers, serveAsEmpty } from '../../../operator/etcd-member/prepare-member.ts';
import { createCertificate } from '../../certificate.ts';
import { createFolder } from '../../folder.ts';

it('a member reports that it has no data, and releases its port to etcd even while a peer is connecting', async () => {
  const folder = createFolder();
  onTestFinished(() => folder.remove());
  const { certFile, keyFile } = await createCertificate(folder, 'tls', 'IP:127.0.0.1');
  const tls = { ca: readFileSync(certFile), cert: readFileSync(certFile), key: readFileSync(keyFile) };
  const port = await findFreePort();
  const url = new URL(`https://127.0.0.1:${port}`);
  const stop = await serveAsEmpty(url, tls);
  const peer = connect(port, '127.0.0.1').resume();
  await once(peer, 'connect');
  await expect.poll(() => readPeerMembers(url.href, tls), { timeout: 30_000 }).toEqual([]);
  await Promise.all([stop(), once(peer, 'close')]);
});
