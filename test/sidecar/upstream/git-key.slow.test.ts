// The real git, with a password that only the sidecar has.

import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { CA_FOLDER } from '../../../lib/agent-env/capture-variables.ts';
import { KEY_PLACEHOLDER } from '../../../lib/agent-env/key-placeholder.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { writeCaFolders } from '../../../sidecar/front-ends/capture/ca-folder.ts';
import { createCertificates } from '../../../sidecar/front-ends/capture/certificates.ts';
import { createAuthority } from '../../certificate.ts';
import { createFolder } from '../../folder.ts';
import { createGitServer, git } from '../../git-server.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { startGoverned } from '../governed.ts';

const TOKEN = 'ghp_only0the0sidecar0has0this';

/** The server listens on two ports. The sidecar has the password for `/acme` at the first. */
async function start(name = 'git:basic:bot') {
  const [server, authority] = await Promise.all([createGitServer(`bot:${TOKEN}`), createAuthority()]);
  const { certFile, keyFile } = await authority.issue('git');
  const logins: (string | undefined)[] = [];
  const open = async (): Promise<string> => {
    const https = createServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, server.serve);
    https.on('request', ({ headers }) => logins.push(headers.authorization));
    onTestFinished(() => https.close().closeAllConnections());
    return `localhost:${await listen(https, '127.0.0.1', 0)}`;
  };
  const [host, otherHost] = [await open(), await open()];
  const folder = createFolder({ token: TOKEN });
  const governed = await startGoverned({
    policies: '',
    settings: {
      upstreams: new Map([['git', new URL(`https://${host}/acme`)]]),
      providerKeys: new Map([[name, folder.pathOf('token')]]),
      upstreamCa: authority.certFile,
    },
    parts: { capture: { mode: 'all', certify: async (names) => createCertificates(names, Date.now()) } },
  });
  onTestFinished(() => governed.close().then(folder.remove).then(authority.remove));
  const { port, ca } = governed.sidecar.captured ?? {};
  // As in a pod, the image names its own CA file, and injection adds the folder with the sidecar's CA.
  const hooks = temporaryFolder();
  writeCaFolders(hooks, ca ?? '');
  const env = {
    HTTPS_PROXY: `http://127.0.0.1:${port}`,
    GIT_SSL_CAINFO: authority.certFile,
    GIT_SSL_CAPATH: join(hooks, CA_FOLDER),
  };
  return { server, governed, host, otherHost, env, logins };
}

it.each([
  ['SIDECAR/upstream/git/app.git', 'git:basic:bot'],
  ['https://HOST/acme/app.git', 'git:basic:bot'],
  [`https://${KEY_PLACEHOLDER}@HOST/acme/app.git`, 'git:basic:bot'],
  [`https://bot:${KEY_PLACEHOLDER}@HOST/acme/app.git`, 'git'],
])('git pushes to and clones from %s with the key %s', async (template, name) => {
  const { server, governed, host, env } = await start(name);
  const url = template.replace('SIDECAR', governed.url).replace('HOST', host);
  const home = temporaryFolder();
  const first = join(home, 'first');
  await git(home, ['clone', url, first], env);
  // Above 1 MiB, git probes the server and then sends a chunked body.
  const content = randomBytes(3 * 2 ** 20);
  writeFileSync(join(first, 'data'), content);
  await git(first, ['add', 'data']);
  await git(first, ['commit', '-m', 'Add data']);
  await git(first, ['push', 'origin', 'HEAD:main'], env);
  expect(await server.readHead()).toBe(await git(first, ['rev-parse', 'HEAD']));
  await git(home, ['clone', url, 'second'], env);
  expect(readFileSync(join(home, 'second/data')).equals(content)).toBe(true);
});

it.each([
  ['another port', 'https://OTHER/acme/app.git', true],
  ['another path', 'https://HOST/acme-other/app.git', true],
  ['the server without the sidecar', 'https://HOST/acme/app.git', false],
])('git gets no password for %s', async (_, template, isProxied) => {
  const { host, otherHost, env, logins } = await start();
  const url = template.replace('HOST', host).replace('OTHER', otherHost);
  const cloned = git(temporaryFolder(), ['clone', url], { ...env, ...(!isProxied && { HTTPS_PROXY: '' }) });
  await expect(cloned).rejects.toThrow('could not read Username');
  expect(logins).toEqual([undefined]);
});
