// The CAs of a pod, tested through a complete sidecar.

import { execFileSync } from 'node:child_process';
import { copyFileSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { listen } from '../../../lib/runtime/listen.ts';
import { type Authority, createAuthority } from '../../certificate.ts';
import { createFolder } from '../../folder.ts';
import { SILENT } from '../../silent-log.ts';
import { startGoverned } from '../governed.ts';

const UNTRUSTED = expect.stringMatching(/^502 .*certificate .* flyball\.dev\/upstream-ca/);

let authority: Authority;
let server: ReturnType<typeof createServer>;
let port: number;

/** The server acts as both the upstream and its proxy. */
beforeAll(async () => {
  authority = await createAuthority();
  const { certFile, keyFile } = await authority.issue('private');
  const files = { key: readFileSync(keyFile), cert: readFileSync(certFile) };
  server = createServer(files, (_request, response) => response.end('private'));
  server.on('connect', (_request, socket) => {
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => undefined);
  });
  port = await listen(server, '127.0.0.1', 0);
});
afterAll(() => {
  server.close();
  server.closeAllConnections();
  authority.remove();
});

async function start(path: string) {
  const folder = createFolder();
  const logged: string[] = [];
  const upstreams = new Map([['private', new URL(`https://localhost:${port}`)]]);
  const governed = await startGoverned({
    policies: '',
    log: { ...SILENT, warn: (message) => void logged.push(message) },
    settings: { upstreams, containers: 1, podCas: `${folder.pathOf('other')}:${folder.pathOf(path)}` },
  });
  onTestFinished(() => governed.close().then(folder.remove));
  const ask = async (): Promise<string> => {
    const response = await fetch(`${governed.url}/upstream/private/x`);
    return `${response.status} ${await response.text()}`;
  };
  return { folder, logged, ask };
}

it.each([
  ['a file', 'ca.pem'],
  ['a folder', '.'],
])('a CA in %s is trusted only while its file exists', async (_what, path) => {
  const { folder, logged, ask } = await start(path);
  expect(await ask()).toEqual(UNTRUSTED);
  expect(logged).toContainEqual(expect.stringContaining('failed to read any CA certificate'));
  copyFileSync(authority.certFile, folder.pathOf('ca.pem'));
  expect(await ask()).toBe('200 private');
  rmSync(folder.pathOf('ca.pem'));
  expect(await ask()).toEqual(UNTRUSTED);
});

it('invalid content neither hides valid certificates nor stops the sidecar', async () => {
  const { folder, ask } = await start('.');
  const broken = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n';
  folder.write('bundle.pem', `${broken}# Company\n${readFileSync(authority.certFile, 'utf8')}`);
  execFileSync('mkfifo', [folder.pathOf('other')]);
  expect(await ask()).toBe('200 private');
});

it("trusts a proxy whose certificate is signed by one of the pod's CAs, and names an untrusted proxy in the error", async () => {
  vi.stubEnv('FLYBALL_1_HTTPS_PROXY', `https://localhost:${port}`);
  const { folder, ask } = await start('ca.pem').finally(() => vi.unstubAllEnvs());
  expect(await ask()).toEqual(UNTRUSTED);
  copyFileSync(authority.certFile, folder.pathOf('ca.pem'));
  expect(await ask()).toBe('200 private');
});
