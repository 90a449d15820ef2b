// Uploads to Gemini at a gateway that lends its key. upload-ways.system.test.ts has the Python SDK.

import { GoogleGenAI } from '@google/genai';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type SharedAccount, startSharedAccount } from './shared-account.ts';

const FILES = '/gemini/upload/v1beta/files';
const NOT_OWNED = { status: 403, message: expect.stringContaining('belongs to another user') };
const LAST_CHUNK = { 'x-goog-upload-command': 'upload, finalize', 'x-goog-upload-offset': '0' };
/** The SDKs send a larger file in several chunks. */
const CHUNK_BYTES = 8 * 2 ** 20;

let gateway: SharedAccount;
beforeAll(async () => {
  gateway = await startSharedAccount({ gemini: 'URL' });
});
afterAll(() => gateway.close());

type User = 'ann' | 'ben';
const gemini = (user: User) =>
  new GoogleGenAI({ apiKey: gateway[user], httpOptions: { baseUrl: `${gateway.url}/gemini` } });

async function upload(user: User, content: string, config: { name?: string } = {}): Promise<string> {
  const file = new Blob([content], { type: 'text/plain' });
  return (await gemini(user).files.upload({ file, config })).name ?? '';
}

async function listOf(user: User): Promise<(string | undefined)[]> {
  return (await Array.fromAsync(await gemini(user).files.list({ config: { pageSize: 50 } }))).map(
    ({ name }) => name,
  );
}

async function startSession(token = gateway.ann, more: Record<string, string> = {}) {
  const { headers } = await gateway.send(
    token,
    `POST ${FILES}`,
    {},
    { 'x-goog-upload-command': 'start', ...more },
  );
  return { headers, url: new URL(headers.get('x-goog-upload-url') ?? '') };
}

/** Like the Python SDK, sends no credential unless `headers` has one. */
const finish = (url: URL | string, headers: Record<string, string> = {}) =>
  fetch(url, { method: 'POST', headers: { ...LAST_CHUNK, ...headers }, body: 'notes' });

async function nameIn(response: Response): Promise<string> {
  expect(response.status).toBe(200);
  return ((await response.json()) as { file: { name: string } }).file.name;
}

describe('an uploaded file', () => {
  it.each([9, CHUNK_BYTES + 9])('of %i bytes belongs to its uploader', async (bytes) => {
    const name = await upload('ann', 'a'.repeat(bytes));
    expect(gateway.account.objects[0]?.content).toHaveLength(bytes);
    expect(await listOf('ann')).toContain(name);
    expect(await listOf('ben')).not.toContain(name);
    expect(await gemini('ann').files.get({ name })).toHaveProperty('name', name);
    await expect(gemini('ben').files.get({ name })).rejects.toMatchObject(NOT_OWNED);
  });

  it('may not take the name of a file of another user, who would then own it', async () => {
    await upload('ann', 'a', { name: 'files/report' });
    await expect(upload('ben', 'b', { name: 'files/report' })).rejects.toMatchObject(NOT_OWNED);
  });

  it('is the input of a batch only if the gateway has seen that it names no file of another user', async () => {
    const line = JSON.stringify({ request: { file_data: { file_uri: await upload('ann', 'a') } } });
    const startBatch = async (user: User, content: string) => {
      const body = { batch: { inputConfig: { fileName: await upload(user, content) } } };
      return (await gateway.send(gateway[user], 'POST /gemini/v1beta/models/a:batchGenerateContent', body))
        .status;
    };
    expect(await startBatch('ann', line)).toBe(200);
    expect(await startBatch('ben', line)).toBe(403);
    const divided = `${'{}'.padEnd(CHUNK_BYTES - line.length + 20)}${line}`;
    expect(await startBatch('ann', divided)).toBe(200);
    expect(await startBatch('ben', divided)).toBe(403);
  });

  it.each(['UPLOADED', 'GENERATED'])(
    'that has no owner and the source %s is listed for nobody',
    async (source) => {
      const { id } = gateway.account.create('/v1beta/files', '', { source });
      expect(await listOf('ben')).not.toContain(`files/${id}`);
    },
  );
});

it.each(['', '/run/r1', '/@bot'])(
  "a token for one agent can upload at the base path '%s'",
  async (prefix) => {
    const token = await gateway.tokenOf('ann', { flyball_agent: 'bot' });
    const { headers } = await gateway.send(
      token,
      `POST ${prefix}${FILES}`,
      {},
      { 'x-goog-upload-command': 'start' },
    );
    const url = headers.get('x-goog-upload-url') ?? '';
    expect(url).not.toContain('upload_id');
    const name = await nameIn(await finish(url));
    expect(await listOf('ann')).toContain(name);
  },
);

describe('the URL of an upload session', () => {
  it("points to the gateway, and reveals neither the provider's session nor the token", async () => {
    const { headers, url } = await startSession();
    expect(url.origin + url.pathname).toBe(gateway.url + FILES);
    expect(JSON.stringify([...headers])).not.toMatch(/session-/);
    expect(url.href).not.toContain(gateway.ann.split('.')[2]);
  });

  it('has the host and the prefix of a proxy, and works once the proxy has removed them', async () => {
    const proxy = { 'x-forwarded-host': 'llm.example.com', 'x-forwarded-prefix': '/ai' };
    const { url } = await startSession(gateway.ann, proxy);
    expect(url.origin + url.pathname).toBe(`http://llm.example.com/ai${FILES}`);
    await nameIn(await finish(gateway.url + FILES + url.search));
  });

  it('works without a credential, also after a restart, and the file belongs to its caller', async () => {
    const { url } = await startSession();
    await gateway.restart();
    const name = await nameIn(await finish(gateway.url + url.pathname + url.search));
    await expect(gemini('ben').files.get({ name })).rejects.toMatchObject(NOT_OWNED);
    expect(JSON.stringify(gateway.account.received)).not.toContain(gateway.ann);
  });

  it('is denied to another caller', async () => {
    const { url } = await startSession();
    expect((await finish(url, { 'x-goog-api-key': gateway.ben })).status).toBe(403);
    expect((await finish(url, { 'flyball-user-token': gateway.ben })).status).toBe(403);
  });

  it('authenticates nothing else', async () => {
    const { url } = await startSession();
    const statuses = await Promise.all([
      fetch(url),
      finish(`${gateway.url}/gemini/v1beta/models/a:generateContent${url.search}`),
      finish(`${gateway.url}/@other${url.pathname}${url.search}`),
      finish(url.href.slice(0, -4)),
      finish(`${gateway.url}${FILES}?flyball-upload=`),
    ]);
    expect(statuses.map(({ status }) => status)).toEqual([401, 401, 401, 401, 401]);
  });

  it("gives the file an owner even if a chunk carries the caller's own key", async () => {
    const { url } = await startSession();
    const name = await nameIn(await finish(url, { 'x-goog-api-key': 'own-key' }));
    await expect(gemini('ben').files.get({ name })).rejects.toMatchObject(NOT_OWNED);
  });

  it("lends no key to an upload that began with the caller's own", async () => {
    const { url } = await startSession('own-key', { 'flyball-user-token': gateway.ann });
    await nameIn(await finish(url));
    expect(gateway.account.received.at(-1)?.headers).not.toHaveProperty('x-goog-api-key');
  });

  it('stops working when its caller is revoked', async () => {
    const { url } = await startSession();
    gateway.folder.write('revoked', 'ann\n');
    await gateway.restart(['--revoked', gateway.folder.pathOf('revoked')]);
    expect(await (await finish(gateway.url + url.pathname + url.search)).text()).toContain('revoked');
  });
});
