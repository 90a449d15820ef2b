// Google's JavaScript and Python SDKs upload a file in each way of reaching Gemini through Flyball.

import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../../lib/runtime/listen.ts';
import { createAuthority } from '../../../certificate.ts';
import { flyball, nodeCommand, startFlyball, startServe } from '../../flyball.ts';
import { type SharedAccount, startSharedAccount } from './shared-account.ts';

const ROOT = `${import.meta.dirname}/../../../..`;

const PYTHON = `import asyncio, io
from google import genai
client = genai.Client()
options = dict(file=io.BytesIO(b"notes"), config={"mime_type": "text/plain"})`;
const python = (call: string) => [`${ROOT}/.venv/bin/python`, '-c', `${PYTHON}\nprint(${call}.name)`];

const AGENTS = {
  JavaScript: nodeCommand(`import { GoogleGenAI } from '${import.meta.resolve('@google/genai')}';
const file = new Blob(['notes'], { type: 'text/plain' });
console.log((await new GoogleGenAI({}).files.upload({ file })).name);`),
  Python: python('client.files.upload(**options)'),
  'asynchronous Python': python('asyncio.run(client.aio.files.upload(**options))'),
};

let gateway: SharedAccount;
beforeAll(async () => {
  gateway = await startSharedAccount({ gemini: 'URL' });
  gateway.folder.write('ann.token', gateway.ann);
});
afterAll(() => gateway.close());

/** A run joins a gateway only over TLS. Resolves to the flags with which ann joins through a proxy that terminates it. */
async function startTlsProxy(): Promise<string[]> {
  const authority = await createAuthority();
  const { certFile, keyFile } = await authority.issue('server');
  const proxy = createServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, (socket) =>
    pipeline(socket, connect(Number(new URL(gateway.url).port), '127.0.0.1'), socket, () => undefined),
  );
  onTestFinished(() => {
    proxy.close();
    authority.remove();
  });
  const url = `https://127.0.0.1:${await listen(proxy, '127.0.0.1', 0)}`;
  return ['--join', url, '--ca', authority.certFile, '--token', gateway.folder.pathOf('ann.token')];
}

describe.each(Object.entries(AGENTS))('%s', (_, command) => {
  const [file = '', ...words] = command;
  const runAt = (baseUrl: string, key: string) =>
    startFlyball(words, { file, env: { GOOGLE_GEMINI_BASE_URL: baseUrl, GEMINI_API_KEY: key } }).finished;
  const runUnder = (flags: readonly string[], key: string) =>
    flyball(['run', ...flags, '--', ...command], {
      env: { GOOGLE_GEMINI_BASE_URL: gateway.account.url, GEMINI_API_KEY: key },
    });
  const requestsLeft = async (): Promise<number> =>
    Number((await gateway.send(gateway.ann, 'GET /v1/limits')).json().limits[0].remaining);

  /** Both requests of the upload must count, which shows that the content did not bypass the server. */
  async function expectUpload(run: () => ReturnType<typeof flyball>, counted = 2): Promise<string> {
    const before = await requestsLeft();
    const { out, err } = await run();
    expect(out || err).toMatch(/^files\/[\w-]+\n$/);
    expect(gateway.account.objects[0]?.content).toBe('notes');
    expect(before - (await requestsLeft())).toBe(counted);
    return out.trim();
  }

  async function expectOwned(name: string): Promise<void> {
    expect((await gateway.send(gateway.ann, 'GET /gemini/v1beta/files')).text).toContain(name);
    expect((await gateway.send(gateway.ben, `GET /gemini/v1beta/${name}`)).status).toBe(403);
  }

  it('uploads through a sidecar', async () => {
    const sidecar = await startServe(['--policies', gateway.folder.pathOf('policy.yaml')], {
      GOOGLE_GEMINI_BASE_URL: gateway.account.url,
    });
    onTestFinished(() => sidecar.stop());
    await expectUpload(() => runAt(`${sidecar.url}/@coder/gemini`, 'own-key'), 0);
    expect(await (await fetch(`${sidecar.url}/@coder/v1/usage`)).json()).toMatchObject({
      usage: [{ admitted: 2 }],
    });
  });

  it('uploads under flyball run', async () => {
    await expectUpload(() => runUnder(['--port', '0', '--health-port', '0', '--budget', '1'], 'own-key'), 0);
  });

  it('uploads through a gateway', async () => {
    await expectOwned(await expectUpload(() => runAt(`${gateway.url}/gemini`, gateway.ann)));
  });

  it.each([false, true])(
    'uploads under a run that has joined a gateway (own limits: %s)',
    async (hasLimits) => {
      const own = hasLimits ? ['--budget', '1'] : [];
      const flags = [...(await startTlsProxy()), ...own];
      await expectOwned(await expectUpload(() => runUnder(flags, 'flyball-placeholder')));
    },
  );
});
