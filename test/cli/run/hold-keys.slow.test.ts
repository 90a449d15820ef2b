import { createServer } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { KEY_PLACEHOLDER } from '../../../lib/agent-env/key-placeholder.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { startInternet } from '../capture/internet.ts';
import { flyball, nodeCommand } from '../flyball.ts';

const KEYS = {
  OPENAI_API_KEY: 'sk-proj-secret-of-openai-0123',
  ANTHROPIC_API_KEY: 'secret-of-anthropic-0123',
  ANTHROPIC_AUTH_TOKEN: 'secret-token-of-anthropic',
  GEMINI_API_KEY: 'secret-of-gemini-0123',
  DASHSCOPE_API_KEY: 'secret-of-alibaba-0123',
  GROQ_API_KEY: 'secret-of-groq-0123',
};

const PRELUDE = `const { env } = process;
  const post = (url, headers) => fetch(url, { method: 'POST', headers: { 'content-type': 'application/json', ...headers },
    body: '{"model":"gpt-4o-mini","max_tokens":3,"messages":[{"role":"user","content":"hello"}]}' })
    .then(async (response) => console.log(response.status, await response.text()));
  const bearer = (name) => ({ authorization: 'Bearer ' + env[name] });`;

function run(script: string, env: object, ...flags: string[]) {
  const words = ['run', '--port', '0', '--health-port', '0', '--hold-keys', ...flags];
  return flyball([...words, '--', ...nodeCommand(PRELUDE + script)], { env: { ...KEYS, ...env } });
}

it("each key is sent only to its own provider, by base URL or capture, and none is in the command's environment", async () => {
  const internet = await startInternet();
  onTestFinished(internet.close);
  const { out, err } = await run(
    `console.log(JSON.stringify(env));
    await post(env.OPENAI_BASE_URL + '/chat/completions', bearer('OPENAI_API_KEY'));
    await post('https://api.groq.com/openai/v1/chat/completions', bearer('GROQ_API_KEY'));
    for (const base of ['https://dashscope.aliyuncs.com', env.FLYBALL_URL + '/alibaba-cn'])
      await post(base + '/compatible-mode/v1/chat/completions', bearer('DASHSCOPE_API_KEY'));
    await post('https://api.anthropic.com/v1/messages', { 'x-api-key': env.ANTHROPIC_API_KEY, ...bearer('ANTHROPIC_AUTH_TOKEN') });
    await fetch('https://api.anthropic.com/api/claude_code/settings', { headers: { 'x-api-key': env.ANTHROPIC_API_KEY } });
    await post('https://dashscope.aliyuncs.com/unknown', bearer('DASHSCOPE_API_KEY'));
    await post('https://generativelanguage.googleapis.com/v1beta/models/m:generateContent?key=' + env.GEMINI_API_KEY);
    await post('https://api.groq.com/openai/v1/chat/completions', bearer('OPENAI_API_KEY'));
    await post('https://acme.openai.azure.com/openai/v1/chat/completions', bearer('OPENAI_API_KEY'));`,
    { HTTPS_PROXY: internet.proxyUrl, NODE_EXTRA_CA_CERTS: internet.caFile },
  );
  const received = internet.requests.map(({ headers }) =>
    JSON.stringify(headers).match(/(?:sk-proj-)?secret[\w-]+/g),
  );
  expect(received).toEqual([
    [KEYS.OPENAI_API_KEY],
    [KEYS.GROQ_API_KEY],
    [KEYS.DASHSCOPE_API_KEY],
    [KEYS.DASHSCOPE_API_KEY],
    [KEYS.ANTHROPIC_AUTH_TOKEN, KEYS.ANTHROPIC_API_KEY],
    [KEYS.ANTHROPIC_API_KEY],
    null,
    [KEYS.GEMINI_API_KEY],
    null,
    null,
  ]);
  expect(Object.values(KEYS).filter((key) => (out + err).includes(key))).toEqual([]);
  expect(err).toMatch(/the sidecar stores OPENAI_API_KEY, .*GROQ_API_KEY/);
});

it('the key of an LLM gateway whose URL Flyball cannot see is not sent to the provider', async () => {
  const internet = await startInternet();
  onTestFinished(internet.close);
  const script = `await post(env.OPENAI_BASE_URL + '/chat/completions', bearer('OPENAI_API_KEY'));`;
  const env = {
    OPENAI_API_KEY: 'sk-ZmFrZS1saXRlbGxtLWtleQ',
    HTTPS_PROXY: internet.proxyUrl,
    NODE_EXTRA_CA_CERTS: internet.caFile,
  };
  expect((await run(script, env)).out).toMatch(/^403 .*--upstream openai=URL/);
  expect(internet.requests).toEqual([]);
  expect((await run(script, env, '--upstream', 'openai=https://gateway.test/v1')).out).toMatch(/^200 /);
});

it('a call that bypasses the sidecar gets 401, and a response that quotes the key is masked', async () => {
  const provider = createServer(({ headers: { authorization } }, response) =>
    response.writeHead(authorization === `Bearer ${KEYS.OPENAI_API_KEY}` ? 200 : 401).end(authorization),
  );
  onTestFinished(() => void provider.close());
  const url = `http://127.0.0.1:${await listen(provider, '127.0.0.1', 0)}/v1`;
  const { out } = await run(
    `for (const base of [env.OPENAI_BASE_URL, '${url}']) await post(base + '/chat/completions', bearer('OPENAI_API_KEY'));`,
    { OPENAI_BASE_URL: url },
    '--capture',
    'off',
  );
  expect(out).toMatch(new RegExp(`^200 Bearer \\*+\n401 Bearer sk-proj-\\w+-${KEY_PLACEHOLDER}\n$`));
});
