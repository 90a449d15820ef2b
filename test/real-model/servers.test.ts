// Flyball in front of a real Ollama and a real llama-server. Each server starts once, so all of their tests are in this
// file.

import { Ollama } from 'ollama';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { countReported, type Meter, startMeter, sumCounts } from '../../examples/real-model/meter.ts';
import { SMALL_MODEL as model } from '../../examples/real-model/models.ts';
import type { UsageView } from '../../sidecar/observe/views/own-views.ts';
import { flyball, nodeCommand, startServe } from '../cli/flyball.ts';
import { createFolder } from '../folder.ts';
import { APIS, openaiAt, PROMPT, readAll, TEXT_TOKENS, TOOL } from './apis.ts';
import { type LlamaServer, startInstalledOllama, startLlamaServer, type Tokens } from './servers.ts';

type Upstream = 'ollama' | 'llamacpp';
type PolicyName = keyof typeof SPECS;

/** An agent that no other test uses, at one server. */
type Agent = {
  /** The URL to use in place of the server's. */
  readonly root: string;
  /** What Flyball has counted for its model calls. */
  counted(): Promise<Tokens>;
};

const BUDGET_TOKENS = 10;
const TOKEN_LIMIT = { name: 'tokens', unit: 'TotalTokens', rates: [{ limit: '1M', window: '1h' }] };
const BUDGET = { limit: BUDGET_TOKENS, period: 'Total' };
const SPECS = {
  limit: { limits: [TOKEN_LIMIT] },
  toolRule: { limits: [TOKEN_LIMIT], restrictedTools: [TOOL] },
  budget: {
    limits: [{ name: 'output', per: ['agent'], unit: 'OutputTokens', reserve: 'Strict', budget: BUDGET }],
  },
};
const UPSTREAMS = ['ollama', 'llamacpp'] as const;
const MODES = ['plain', 'streamed'] as const;
const STORY = { model, temperature: 0, seed: 1, messages: [{ role: 'user', content: PROMPT } as const] };

let llama: LlamaServer;
let meters: Record<Upstream, Meter>;
const sidecars = new Map<string, string>();
const cleanups: (() => unknown)[] = [];
let agents = 0;

beforeAll(async () => {
  const ollama = await startInstalledOllama();
  cleanups.push(ollama.stop);
  llama = await startLlamaServer();
  cleanups.push(llama.stop);
  meters = { ollama: await startMeter(ollama.url), llamacpp: await startMeter(llama.url) };
  const folder = createFolder();
  cleanups.push(meters.ollama.close, meters.llamacpp.close, folder.remove);
  const upstreams = `ollama=ollama+${meters.ollama.url},llamacpp=llamacpp+${meters.llamacpp.url}/v1`;
  for (const [name, spec] of Object.entries(SPECS)) {
    const head = { apiVersion: 'flyball.dev/v1alpha1', kind: 'RateLimitPolicy', metadata: { name: 'test' } };
    folder.write(name, JSON.stringify({ ...head, spec }));
    const serve = await startServe(['--policies', folder.pathOf(name), '--upstream', upstreams]);
    cleanups.push(() => serve.process.kill() && serve.finished);
    sidecars.set(name, serve.url);
  }
});

afterAll(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
});

/** Also clears the server's recorded responses. */
function newAgent(policy: PolicyName, upstream: Upstream): Agent {
  meters[upstream].take();
  agents += 1;
  const base = `${sidecars.get(policy)}/@agent-${agents}`;
  return {
    root: `${base}/${upstream}`,
    counted: async () => {
      const read = async (): Promise<UsageView> => JSON.parse(await (await fetch(`${base}/v1/usage`)).text());
      // A stream is settled just after its last byte.
      await expect.poll(read, { timeout: 10_000 }).toMatchObject({ openCalls: 0 });
      const { usage } = await read();
      const modelCalls = usage
        .filter((row) => !row.fromModel)
        .map((row) => ({ ...row, calls: row.admitted }));
      return toTokens(sumCounts(modelCalls));
    },
  };
}

/** The usage that the server reports in its responses during `act`. */
async function reportedBy(upstream: Upstream, act: () => Promise<unknown>): Promise<Tokens> {
  await act();
  return toTokens(countReported(meters[upstream].take()));
}

/** What `/metrics` of llama-server counts during `act`. It does not depend on any response. */
async function meteredByLlama(act: () => Promise<unknown>): Promise<Tokens> {
  await llama.clearCache();
  const before = await llama.readMetrics();
  await act();
  const after = await llama.readMetrics();
  return {
    inputTokens: after.inputTokens - before.inputTokens,
    outputTokens: after.outputTokens - before.outputTokens,
  };
}

function toTokens({ inputTokens, outputTokens }: Tokens): Tokens {
  return { inputTokens, outputTokens };
}

describe.each(MODES)("Flyball's counts of a %s call", (mode) => {
  it.each(['chat', 'completions', 'responses', 'messages', 'ollamaChat', 'ollamaGenerate'] as const)(
    'equal the usage that Ollama reports: %s',
    async (api) => {
      const agent = newAgent('limit', 'ollama');
      const reported = await reportedBy('ollama', () => APIS[api].write(agent.root, mode));
      expect(reported.inputTokens).toBeGreaterThan(0);
      expect(reported.outputTokens).toBe(TEXT_TOKENS);
      expect(await agent.counted()).toEqual(reported);
    },
  );

  it.each(['chat', 'completions', 'responses', 'messages'] as const)(
    'equal the metrics of llama-server, even when the input is cached: %s',
    async (api) => {
      const [first, second] = [newAgent('limit', 'llamacpp'), newAgent('limit', 'llamacpp')];
      const metered = await meteredByLlama(() => APIS[api].write(first.root, mode));
      expect(metered.outputTokens).toBe(TEXT_TOKENS);
      expect(await first.counted()).toEqual(metered);
      await APIS[api].write(second.root, mode);
      expect(await second.counted()).toEqual(metered);
    },
  );
});

describe("Flyball's counts of embeddings equal the usage that the server reports", () => {
  const body = { model, input: ['One text.', 'And a second one.'] };

  it.each([
    ['ollama', 'embeddings', (root: string) => openaiAt(root).embeddings.create(body)],
    ['ollama', 'embed', (host: string) => new Ollama({ host }).embed(body)],
    ['llamacpp', 'embeddings', (root: string) => openaiAt(root).embeddings.create(body)],
  ] as const)('%s: %s', async (upstream, _api, embed) => {
    const agent = newAgent('limit', upstream);
    const reported = await reportedBy(upstream, () => embed(agent.root));
    expect(reported.inputTokens).toBeGreaterThan(0);
    expect(await agent.counted()).toEqual(reported);
  });
});

describe.each([
  ['ollama', 'chat'],
  ['ollama', 'responses'],
  ['ollama', 'messages'],
  ['ollama', 'ollamaChat'],
  ['llamacpp', 'chat'],
  ['llamacpp', 'responses'],
  ['llamacpp', 'messages'],
] as const)('a tool call generated by the model on %s through the %s API', (upstream, api) => {
  it.each(MODES)(
    'is withheld from a %s client only when a tool rule denies it, and the follow-up request is counted',
    async (mode) => {
      const free = await APIS[api].useTool(newAgent('limit', upstream).root, mode);
      expect(free.toolNames).toEqual([TOOL]);

      const agent = newAgent('toolRule', upstream);
      const wire = await startMeter(agent.root);
      onTestFinished(wire.close);
      // llama-server refuses logprobs in a stream with tools.
      const logprobs = upstream === 'ollama' || mode === 'plain';
      const governed = await APIS[api].useTool(wire.url, mode, logprobs);
      const received = wire.take().join('');
      expect(received).not.toMatch(/arguments|input_json_delta|"tool_use"/);
      expect(governed.toolNames).toEqual([]);
      expect(governed.text).toContain(`[The tool ${TOOL} was not run:`);
      const answers = meters[upstream].take();
      expect(answers[0]).toContain(`"name":"${TOOL}"`);
      expect(answers.length).toBeGreaterThan(1);
      expect(await agent.counted()).toEqual(toTokens(countReported(answers)));
    },
  );
});

describe.each(UPSTREAMS)('against %s', (upstream) => {
  it('a client that did not ask for usage gets no chunk without choices', async () => {
    const client = openaiAt(newAgent('limit', upstream).root);
    const fields = { max_tokens: TEXT_TOKENS, stream: true } as const;
    const chunks = [
      ...(await readAll(await client.chat.completions.create({ ...STORY, ...fields }))),
      ...(await readAll(
        await client.completions.create({ model, prompt: PROMPT, temperature: 0, ...fields }),
      )),
    ];
    expect(chunks.length).toBeGreaterThan(2 * TEXT_TOKENS);
    expect(chunks.filter(({ choices }) => choices.length === 0)).toEqual([]);
  });

  it('a Strict budget is not exceeded by a client that sets max_completion_tokens', async () => {
    const agent = newAgent('budget', upstream);
    const body = { ...STORY, max_completion_tokens: BUDGET_TOKENS - 2 };
    const send = (): Promise<unknown> => openaiAt(agent.root).chat.completions.create(body);
    expect((await reportedBy(upstream, send)).outputTokens).toBe(body.max_completion_tokens);
    await expect(send()).rejects.toThrow('Budget used up');
  });

  it('without a policy, the summary shows either the exact token count or a marked estimate within max_tokens', async () => {
    const maxTokens = 20;
    const body = JSON.stringify({ ...STORY, max_tokens: maxTokens, stream: true });
    const agent = nodeCommand(`
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '${body}' };
      console.log(await (await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', request)).text());`);
    const flags = [
      '--port',
      '0',
      '--health-port',
      '0',
      '--upstream',
      `openai=${upstream}+${meters[upstream].url}/v1`,
    ];
    const { out, err } = await flyball(['run', ...flags, '--', ...agent]);
    // The response reached its cap, so that is the true count.
    expect(out).toContain('"finish_reason":"length"');
    const [, mark, shown] =
      new RegExp(`${model}\\s+(?:\\S+\\s+){4}(?:~?\\d+ %\\s+)?(~?)(\\d+)`).exec(err) ?? [];
    expect(Number(shown), err).toBeLessThanOrEqual(maxTokens);
    expect(mark === '~' || Number(shown) === maxTokens, err).toBe(true);
  });
});

describe.each([
  ['a chat with two choices', 2, '/chat/completions', { ...STORY, n: 2 }],
  ['a completion with two choices', 2, '/completions', { model, prompt: PROMPT, n: 2 }],
  [
    'three prompts',
    3,
    '/completions',
    { model, prompt: ['My', 'Once upon a time there was a', 'The sea was very calm on that'] },
  ],
])('the tokens of %s on llama-server', (_case, choices, path, fields) => {
  async function send(stream: boolean): Promise<{ agent: Agent; metered: Tokens }> {
    const agent = newAgent('limit', 'llamacpp');
    const body = { ...fields, temperature: 0, max_tokens: TEXT_TOKENS, stream };
    const client = openaiAt(agent.root);
    const metered = await meteredByLlama(async () => (await client.post(path, { body }).asResponse()).text());
    expect(metered.outputTokens).toBe(choices * TEXT_TOKENS);
    return { agent, metered };
  }

  it("match the server's metrics in a stream", async () => {
    const { agent, metered } = await send(true);
    expect(await agent.counted()).toEqual(metered);
  });

  it("are never lower than the server's metrics in a non-streamed response", async () => {
    const { agent, metered } = await send(false);
    const counted = await agent.counted();
    expect(counted.outputTokens).toBeGreaterThanOrEqual(metered.outputTokens);
    expect(counted.inputTokens).toBeGreaterThanOrEqual(metered.inputTokens);
  });
});
