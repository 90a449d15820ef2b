import { readFileSync } from 'node:fs';
import { createSecureServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { Client } from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { createTlsChannel } from '../../../lib/runtime/grpc-tls.ts';
import { createCertificate } from '../../certificate.ts';
import { createFolder } from '../../folder.ts';

it.each([
  ['127.0.0.1', 'IP:127.0.0.1', true],
  ['127.0.0.1', 'IP:127.0.0.2', false],
  ['127.0.0.1', 'DNS:address', false],
  ['localhost', 'DNS:localhost', true],
  ['localhost', 'DNS:elsewhere', false],
])(
  'verifies the server certificate (host: %s, certificate: %s, connects: %s)',
  async (host, subject, isRight) => {
    const folder = createFolder();
    const { certFile, keyFile } = await createCertificate(folder, 'server', subject);
    const [cert, key] = [readFileSync(certFile), readFileSync(keyFile)];
    folder.remove();
    const server = createSecureServer({ cert, key });
    await new Promise<void>((resolve) => server.listen(0, host, resolve));
    const { port } = server.address() as AddressInfo;
    const { credentials, options } = createTlsChannel(host, { ca: cert, own: undefined });
    const client = new Client(`${host}:${port}`, credentials, options);
    onTestFinished(() => {
      client.close();
      server.close();
    });
    // Wait one second for a connection that should fail, and much longer for one that should succeed.
    const deadlineMs = Date.now() + (isRight ? 50_000 : 1_000);
    const isConnected = await new Promise((resolve) =>
      client.waitForReady(deadlineMs, (error) => resolve(error === undefined || error === null)),
    );
    expect(isConnected).toBe(isRight);
  },
);
