// Two callers share one account at a provider, and use it through the official SDKs.

import { once } from 'node:events';
import { zstdCompressSync } from 'node:zlib';
import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI, { toFile } from 'openai';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { until } from '../../../sidecar/until.ts';
import { type SharedAccount, startSharedAccount } from './shared-account.ts';

const model = 'gpt-5-mini';
const NOT_OWNED = { status: 403, message: expect.stringContaining('belongs to another user') };

let gateway: SharedAccount;
beforeAll(async () => {
  gateway = await startSharedAccount({ openai: 'URL/v1', anthropic: 'URL', gemini: 'URL' }, [
    '--max-body',
    '1MiB',
  ]);
});
afterAll(() => gateway.close());

type User = 'ann' | 'ben';
const openai = (user: User) =>
  new OpenAI({ apiKey: gateway[user], baseURL: `${gateway.url}/openai/v1`, maxRetries: 0 });
const upload = async (user: User, content: string, purpose: OpenAI.FilePurpose = 'user_data') =>
  (await openai(user).files.create({ file: await toFile(Buffer.from(content), 'a.jsonl'), purpose })).id;
const startBatch = (user: User, file: string) =>
  openai(user).batches.create({ input_file_id: file, endpoint: '/v1/responses', completion_window: '24h' });
const withFile = (id: string): OpenAI.Responses.ResponseInput => [
  { role: 'user', content: [{ type: 'input_file', file_id: id }] },
];

async function idsOf(list: AsyncIterable<{ readonly id: string }>): Promise<string[]> {
  return (await Array.fromAsync(list)).map(({ id }) => id);
}

it("the provider gets a cache's extension unchanged, between two lookups of its expiry", async () => {
  const { account } = gateway;
  const httpOptions = { baseUrl: `${gateway.url}/gemini`, apiVersion: 'v1beta' };
  const { caches } = new GoogleGenAI({ apiKey: gateway.ann, httpOptions });
  const { name = '' } = (await gateway.send(gateway.ann, 'POST /gemini/v1beta/cachedContents', {})).json();
  const expireTime = '2100-01-01T00:00:00Z';
  Object.assign(account.objects[0]?.json ?? {}, { expireTime });
  expect(await caches.update({ name, config: { ttl: '600s' } })).toMatchObject({ name, expireTime });
  expect(account.received.slice(-3)).toMatchObject([
    { method: 'GET', url: `/v1beta/${name}`, body: '' },
    { method: 'PATCH', url: `/v1beta/${name}`, body: '{"ttl":"600s"}' },
    { method: 'GET', url: `/v1beta/${name}`, body: '' },
  ]);
  account.objects.shift();
  await expect(caches.update({ name, config: { ttl: '600s' } })).rejects.toMatchObject({ status: 404 });
});

describe('a file', () => {
  it('works for its owner, and for nobody else, also where a body refers to it', async () => {
    const id = await upload('ann', 'salaries');
    const { files, responses, vectorStores } = openai('ben');
    await expect(files.content(id)).rejects.toMatchObject(NOT_OWNED);
    await expect(responses.create({ model, input: withFile(id) })).rejects.toMatchObject(NOT_OWNED);
    await expect(vectorStores.create({ file_ids: [id] })).rejects.toMatchObject(NOT_OWNED);
    await expect(startBatch('ben', id)).rejects.toMatchObject(NOT_OWNED);
    expect((await openai('ann').responses.create({ model, input: withFile(id) })).output_text).toContain(
      'salaries',
    );
  });

  it('may be mentioned in the text of another caller', async () => {
    const input = JSON.stringify({ file_id: await upload('ann', 'a') });
    expect((await openai('ben').responses.create({ model, input })).status).toBe('completed');
  });

  it.each([
    ['compressed', (json: string) => zstdCompressSync(json), { 'content-encoding': 'zstd' }, 403],
    ['in UTF-16', (json: string) => Buffer.from(json, 'utf16le'), {}, 400],
    ['too large to read', (json: string) => json + ' '.repeat(2 ** 20), {}, 413],
    [
      'declared as a form',
      (json: string) => json,
      { 'content-type': 'application/x-www-form-urlencoded' },
      400,
    ],
  ])('cannot be reached by a body that is %s', async (_, encode, headers, status) => {
    const json = JSON.stringify({ file_ids: [await upload('ann', 'a')] });
    const response = await gateway.send(gateway.ben, 'POST /openai/v1/vector_stores', encode(json), headers);
    expect(response.status).toBe(status);
  });

  it("cannot be reached through Google's single quotes, or a list without ids", async () => {
    const { name } = (await gateway.send(gateway.ann, 'POST /gemini/upload/v1beta/files', {})).json();
    const body = `{'batch':{'input_config':{'file_name':'${name}'}}}`;
    expect(
      (await gateway.send(gateway.ben, 'POST /gemini/v1beta/models/a:batchGenerateContent', body)).status,
    ).toBe(400);
    gateway.account.objects.unshift({
      id: 'omitted-by-the-caller',
      collection: 'batches',
      content: '',
      json: { state: 'of ann' },
    });
    expect((await gateway.send(gateway.ben, 'GET /gemini/v1beta/batches')).text).not.toContain('of ann');
  });

  it('gets its owner even if the client has left by the time that the provider responds', async () => {
    const { account } = gateway;
    const [arrived, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    account.state.beforeReply = () => {
      account.state.beforeReply = undefined;
      arrived.resolve();
      return released.promise;
    };
    const leaving = new AbortController();
    const file = await toFile(Buffer.from('abandoned'), 'a.txt');
    const creating = openai('ann').files.create({ file, purpose: 'user_data' }, { signal: leaving.signal });
    await arrived.promise;
    leaving.abort();
    await expect(creating).rejects.toThrow('aborted');
    await until(
      () => gateway.send(gateway.ann, 'GET /v1/usage'),
      (usage) => usage.json().openCalls === 0,
    );
    released.resolve();
    await until(
      async () => {
        const { id } = account.objects.find(({ content }) => content.includes('abandoned')) ?? {};
        return gateway.send(gateway.ben, `GET /openai/v1/files/${id}`);
      },
      ({ reason }) => reason === 'OBJECT_NOT_OWNED',
    );
  });

  it('whose upload the gateway did not live to record is listed for nobody', async () => {
    const { account } = gateway;
    account.state.beforeReply = () => {
      account.state.beforeReply = undefined;
      return gateway.restart();
    };
    await expect(upload('ann', 'orphaned')).rejects.toThrow('Connection error');
    const orphan = await until(
      () => account.objects.find(({ content }) => content.includes('orphaned')),
      Boolean,
    );
    expect(await idsOf(openai('ben').files.list())).not.toContain(orphan?.id);
  });

  it('that was made elsewhere is shared with those who are given its id', async () => {
    const { id } = gateway.account.create('/files', 'handbook');
    for (const user of ['ann', 'ben'] as const) {
      expect(await (await openai(user).files.content(id)).text()).toBe('handbook');
      expect(await idsOf(openai(user).files.list())).not.toContain(id);
    }
  });
});

describe('a batch', () => {
  it('has results that only its owner can list and read', async () => {
    const batch = await startBatch('ann', await upload('ann', '{}', 'batch'));
    const results = (await openai('ann').batches.retrieve(batch.id)).output_file_id ?? '';
    expect(await idsOf(openai('ann').files.list())).toContain(results);
    expect(await idsOf(openai('ben').files.list())).not.toContain(results);
    await expect(openai('ben').files.content(results)).rejects.toMatchObject(NOT_OWNED);
  });

  it('has results that nobody can list before its owner has polled it', async () => {
    const { id } = gateway.account.create('/files', 'results', { purpose: 'batch_output' });
    expect(await idsOf(openai('ben').files.list())).not.toContain(id);
  });

  it.each([0, 2])(
    "runs its owner's file with %d MiB more, unless that refers to another caller's",
    async (mib) => {
      const line = JSON.stringify({ body: { model, input: withFile(await upload('ann', 'a')) } });
      const content = `${'{"body":{}}\n'.repeat((mib * 2 ** 20) / 12)}${line}`;
      await expect(startBatch('ben', await upload('ben', content, 'batch'))).rejects.toThrow(
        /403 .*input refers/,
      );
      expect(await startBatch('ann', await upload('ann', content, 'batch'))).toHaveProperty('id');
    },
  );

  it('is checked from its first byte if its upload has a declared length too', async () => {
    const line = JSON.stringify({ body: { model, input: withFile(await upload('ann', 'a')) } });
    const form = new FormData();
    form.set('file', new Blob([line, '\n{}'.repeat(2 ** 20)]));
    const start = async (user: User) =>
      startBatch(user, (await gateway.send(gateway[user], 'POST /openai/v1/files', form)).json().id);
    await expect(start('ben')).rejects.toThrow(/403 .*input refers/);
    expect(await start('ann')).toHaveProperty('id');
  });

  it('is checked if its input is uploaded in parts', async () => {
    const line = JSON.stringify({ body: { model, input: withFile(await upload('ann', 'a')) } });
    const start = async (user: User) => {
      const { uploads } = openai(user);
      const { id } = await uploads.create({
        bytes: line.length,
        filename: 'a',
        mime_type: 'text/jsonl',
        purpose: 'batch',
      });
      for (const part of [line.slice(0, -20), line.slice(-20)])
        await uploads.parts.create(id, { data: await toFile(Buffer.from(part), 'part') });
      return startBatch(user, (await uploads.complete(id, { part_ids: [] })).file?.id ?? '');
    };
    await expect(start('ben')).rejects.toThrow(/403 .*input refers/);
    expect(await start('ann')).toHaveProperty('id');
  });

  it("can continue its owner's response, whereas any other file is stored unchanged", async () => {
    const { id } = await openai('ann').responses.create({ model, input: 'a' });
    const stored = gateway.account.objects[0]?.id;
    const line = JSON.stringify({ body: { previous_response_id: id } });
    await upload('ann', line, 'batch');
    expect(gateway.account.objects[0]?.content).toContain(stored);
    await upload('ann', line);
    expect(gateway.account.objects[0]?.content).toContain(line);
  });
});

describe("a list leads an SDK through all of its caller's objects, and past pages of others", () => {
  async function createInTurns(create: (user: User) => Promise<string>): Promise<string[]> {
    const own: string[] = [];
    for (const user of ['ann', 'ann', 'ann', 'ben', 'ben', 'ben', 'ben', 'ann', 'ben', 'ben'] as const) {
      const id = await create(user);
      if (user === 'ann') own.unshift(id);
    }
    return own;
  }

  it('at OpenAI', async () => {
    const own = await createInTurns(async (user) => (await openai(user).videos.create({ prompt: 'a' })).id);
    expect((await openai('ann').videos.list({ limit: 2 })).data.map(({ id }) => id)).toEqual(own.slice(0, 2));
    expect(await idsOf(openai('ann').videos.list({ limit: 2 }))).toEqual(own);
  });

  it('at Anthropic', async () => {
    gateway.account.objects.length = 0;
    const batches = (user: User) =>
      new Anthropic({ apiKey: gateway[user], baseURL: `${gateway.url}/anthropic` }).messages.batches;
    const own = await createInTurns(async (user) => (await batches(user).create({ requests: [] })).id);
    expect(await idsOf(batches('ann').list({ limit: 2 }))).toEqual(own);
  });

  it('at Gemini', async () => {
    const caches = (user: User) =>
      new GoogleGenAI({ apiKey: gateway[user], httpOptions: { baseUrl: `${gateway.url}/gemini` } }).caches;
    const own = await createInTurns(
      async (user) => (await caches(user).create({ model: 'gemini-2.5-flash' })).name ?? '',
    );
    const listed = await Array.fromAsync(await caches('ann').list({ config: { pageSize: 2 } }));
    expect(listed.map(({ name }) => name)).toEqual(own);
  });
});

describe('a response', () => {
  it('has one id in its stream, when it is fetched, and when it is continued', async () => {
    const { responses } = openai('ann');
    const events = await Array.fromAsync(await responses.create({ model, input: 'salaries', stream: true }));
    const [id = '', ...others] = events.flatMap((event) => ('response' in event ? event.response.id : []));
    expect(others).toEqual([id]);
    expect((await responses.retrieve(id)).id).toBe(id);
    const next = await responses.create({ model, input: 'b', previous_response_id: id });
    expect(next).toMatchObject({
      previous_response_id: id,
      output_text: expect.stringContaining('salaries'),
    });
    await expect(
      openai('ben').responses.create({ model, input: 'b', previous_response_id: id }),
    ).rejects.toMatchObject({ status: 404 });
  });

  it("also has the id of the provider's webhook, if it runs in the background", async () => {
    const { responses } = openai('ann');
    const started = await responses.create({ model, input: 'a', background: true });
    expect(started).toHaveProperty('upstream_id', gateway.account.objects[0]?.id);
    expect(started.id).not.toBe(gateway.account.objects[0]?.id);
    const [first] = await Array.fromAsync(
      await responses.create({ model, input: 'a', background: true, stream: true }),
    );
    expect(first).toHaveProperty('response.upstream_id', gateway.account.objects[0]?.id);
    expect(await responses.create({ model, input: 'a', background: false })).not.toHaveProperty(
      'upstream_id',
    );
  });

  it('that is older keeps its id', async () => {
    const { id } = gateway.account.create('/responses', 'older');
    const next = await openai('ann').responses.create({ model, input: 'b', previous_response_id: id });
    expect([next.previous_response_id, (await openai('ben').responses.retrieve(id)).id]).toEqual([id, id]);
  });

  it('is sealed on a WebSocket too', async () => {
    async function connect(user: User) {
      const socket = new WebSocket(`${gateway.url}/openai/v1/responses`, {
        headers: { authorization: `Bearer ${gateway[user]}` },
      });
      onTestFinished(() => socket.terminate());
      await once(socket, 'open');
      return (fields: object) => {
        const { promise, resolve } = Promise.withResolvers<{ response: OpenAI.Responses.Response }>();
        socket.removeAllListeners('message').on('message', (message) => {
          if (!String(message).includes('response.created')) resolve(JSON.parse(String(message)));
        });
        socket.send(JSON.stringify({ type: 'response.create', model, input: 'a', ...fields }));
        return promise;
      };
    }
    const [ann, ben] = [await connect('ann'), await connect('ben')];
    const input = withFile(await upload('ann', 'salaries'));
    const { id } = (await ann({ input })).response;
    expect(await ben({ input })).toMatchObject({ type: 'error', status: 403 });
    expect(await ben({ previous_response_id: id })).toMatchObject({
      error: { code: 'previous_response_not_found' },
    });
    expect((await ann({ previous_response_id: id })).response.previous_response_id).toBe(id);
    expect((await openai('ann').responses.retrieve(id)).output_text).toContain('salaries');
  });
});

it('owners and sealed ids survive a restart, and --share-objects ends the separation', async () => {
  const [file, { id }] = [
    await upload('ann', 'a'),
    await openai('ann').responses.create({ model, input: 'a' }),
  ];
  await gateway.restart();
  await expect(openai('ben').files.retrieve(file)).rejects.toMatchObject(NOT_OWNED);
  expect((await openai('ann').responses.retrieve(id)).id).toBe(id);
  await gateway.restart(['--share-objects']);
  expect((await openai('ann').responses.retrieve(id)).id).toBe(id);
  expect(await idsOf(openai('ben').files.list())).toContain(file);
  const next = await openai('ann').responses.create({ model, input: 'a' });
  expect((await openai('ben').responses.retrieve(next.id)).id).toBe(next.id);
});
