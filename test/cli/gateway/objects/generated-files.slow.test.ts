// The files that a model writes are private to the caller who ran it.

import Anthropic from '@anthropic-ai/sdk';
import { GenerateVideosOperation, GoogleGenAI } from '@google/genai';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type SharedAccount, startSharedAccount } from './shared-account.ts';

type User = 'ann' | 'ben';

let gateway: SharedAccount;
beforeAll(async () => {
  gateway = await startSharedAccount({ anthropic: 'URL', gemini: 'URL' });
});
afterAll(() => gateway.close());

describe("a file from Anthropic's code execution", () => {
  const client = (user: User) =>
    new Anthropic({ apiKey: gateway[user], baseURL: `${gateway.url}/anthropic`, maxRetries: 0 });

  function send(user: User, messages: Anthropic.MessageParam[], content: readonly object[] = []) {
    const usage = { input_tokens: 1, output_tokens: 1 };
    gateway.account.state.nextReply = JSON.stringify({ type: 'message', role: 'assistant', content, usage });
    const tools = [{ type: 'code_execution_20250825', name: 'code_execution' } as const];
    return client(user).messages.create({ model: 'claude-haiku-4-5', max_tokens: 1, tools, messages });
  }

  /** Resolves to the file's id at the provider, to the id that ann gets, and to the content of her response. */
  async function generate() {
    const stored = gateway.account.create('/files', 'salaries', { downloadable: true }).id;
    const outputs = [{ type: 'bash_code_execution_output', file_id: stored }];
    const result = { type: 'bash_code_execution_result', content: outputs };
    const block = { type: 'bash_code_execution_tool_result', tool_use_id: 'srvtoolu_1', content: result };
    const { content } = await send('ann', [{ role: 'user', content: 'Plot it.' }], [block]);
    const [, given = ''] = /"file_id":"([^"]+)"/.exec(JSON.stringify(content)) ?? [];
    return { stored, given, content };
  }

  it('can be read and deleted only by its caller, who always sees one id', async () => {
    const { stored, given } = await generate();
    const [ann, ben] = [client('ann').beta.files, client('ben').beta.files];
    await expect(ben.download(given)).rejects.toMatchObject({ status: 404 });
    await expect(ben.delete(given)).rejects.toMatchObject({ status: 404 });
    expect(await (await ann.download(given)).text()).toBe('salaries');
    expect([(await ann.retrieveMetadata(given)).id, (await ann.delete(given)).id]).toEqual([given, given]);
    expect(gateway.account.objects.map(({ id }) => id)).not.toContain(stored);
  });

  it("reaches the provider under its own id in its caller's next turn, and in nobody else's", async () => {
    const { stored, content } = await generate();
    const isOpenedFor = async (user: User) => {
      await send(user, [{ role: 'assistant', content }]);
      return gateway.account.received.at(-1)?.body.includes(stored);
    };
    expect([await isOpenedFor('ann'), await isOpenedFor('ben')]).toEqual([true, false]);
  });
});

it("a video from Gemini's Veo belongs to the caller who polls its operation", async () => {
  const client = new GoogleGenAI({ apiKey: gateway.ann, httpOptions: { baseUrl: `${gateway.url}/gemini` } });
  const { account } = gateway;
  const model = 'veo-3.0-generate-001';
  const name = `models/${model}/operations/op1`;
  const uri = 'https://generativelanguage.googleapis.com/v1beta/files/clip1:download?alt=media';
  for (const id of ['op1', 'clip1']) account.objects.push({ id, collection: '', content: '', json: {} });
  account.state.nextReply = JSON.stringify({ name });
  await gateway.send(gateway.ann, `POST /gemini/v1beta/models/${model}:predictLongRunning`, {
    instances: [],
  });
  const operation = Object.assign(new GenerateVideosOperation(), { name });
  const response = { generateVideoResponse: { generatedSamples: [{ video: { uri } }] } };
  account.state.nextReply = JSON.stringify({ name, done: true, response });
  const done = await client.operations.getVideosOperation({ operation });
  expect(done.response?.generatedVideos?.[0]?.video?.uri).toBe(uri);
  const download = (user: User) => gateway.send(gateway[user], 'GET /gemini/v1beta/files/clip1:download');
  expect([(await download('ann')).status, (await download('ben')).reason]).toEqual([200, 'OBJECT_NOT_OWNED']);
});
