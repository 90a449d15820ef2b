// The checks that a sidecar must pass before a command sends it prompts and keys. No process is started.

import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { json } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { ownUpstreams } from '../../../cli/local-sidecar/environment.ts';
import { type JoinResult, join } from '../../../cli/run/join.ts';
import { loopbackUrl } from '../../../cli/run/join-url.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { askChat, chatBody } from '../../sidecar/front-ends/http/chat.ts';
import { type Governed, policyOf, startGoverned } from '../../sidecar/governed.ts';

const VERSION = '0.0.0';

let governed: Governed;
beforeEach(async () => {
  governed = await startGoverned({
    policies: policyOf([
      '{name: r, per: [agent], unit: Requests, rates: [{limit: 3, window: 744h}], onLimit: {action: Deny}}',
    ]),
  });
});
afterEach(() => governed.close());

function joinAs(
  agent: string,
  given: { env?: NodeJS.ProcessEnv; version?: string } = {},
): Promise<JoinResult> {
  const { openaiBaseUrl, anthropicBaseUrl, geminiBaseUrl } = governed.provider;
  const env = {
    OPENAI_BASE_URL: openaiBaseUrl,
    ANTHROPIC_BASE_URL: anthropicBaseUrl,
    GOOGLE_GEMINI_BASE_URL: geminiBaseUrl,
    ...given.env,
  };
  return join(new URL(governed.url), agent, { env, version: given.version ?? VERSION });
}

/** Joins a stand-in for another build, whose `/v1/about` has these fields. */
async function joinOther(about: object): Promise<JoinResult> {
  const urls = ownUpstreams({});
  const upstreams = Object.fromEntries(
    Array.from(urls.kind === 'invalid' ? [] : urls.urls, ([name, { href }]) => [
      name,
      href.replace(/\/$/, ''),
    ]),
  );
  const other = createServer((_, response) =>
    response.end(JSON.stringify({ ...about, upstreams, providers: [] })),
  );
  onTestFinished(() => void other.close());
  const base = new URL(`http://127.0.0.1:${await listen(other, '127.0.0.1', 0)}`);
  return join(base, 'coder', { env: {}, version: VERSION });
}

async function spend(agent: string): Promise<void> {
  await askChat({ openaiBaseUrl: `${governed.url}/@${agent}/openai/v1` }, chatBody({}));
}

describe('joining', () => {
  it('compares a URL whose path is hidden by its digest', async () => {
    const [url, other] = ['9f2c4e7a1b8d40c6', '71d0b3c95e2a48f6'].map(
      (key) => `http://127.0.0.1:1/${key}/v1`,
    );
    const upstreams = new Map(
      Object.entries({
        openai: url,
        chat: 'http://127.0.0.1:1/open-sesame',
        kb: 'http://127.0.0.1:1/api/mcp',
      }).map(([name, text = '']) => [name, new URL(text)]),
    );
    await governed.close();
    governed = await startGoverned({ policies: '', settings: { upstreams } });
    const about = await (await fetch(`${governed.url}/v1/about`)).text();
    const hidden = 'http://127.0.0.1:1/[secret]';
    expect(JSON.parse(about).upstreams).toMatchObject({
      openai: hidden,
      chat: hidden,
      kb: 'http://127.0.0.1:1/api/mcp',
    });
    expect((await joinAs('coder', { env: { OPENAI_BASE_URL: url } })).kind).toBe('joined');
    const rejected = await joinAs('coder', { env: { OPENAI_BASE_URL: other } });
    expect(rejected.kind).toBe('rejected');
    expect(about + JSON.stringify(rejected)).not.toMatch(/9f2c4e7a|71d0b3c9|sesame/);
  });

  it("is rejected if it would change any provider's upstream", async () => {
    const elsewhere = 'https://gateway.example/v1';
    const results = await Promise.all([
      joinAs('coder', { env: { OPENAI_BASE_URL: elsewhere } }),
      joinAs('coder', { env: { ANTHROPIC_BASE_URL: elsewhere } }),
      joinAs('coder', { env: { ANTHROPIC_BASE_URL: undefined } }),
      joinAs('coder', { env: { GOOGLE_GEMINI_BASE_URL: elsewhere } }),
      joinAs('coder', { env: { OPENAI_BASE_URL: `${governed.provider.openaiBaseUrl}/other` } }),
    ]);
    for (const result of results) {
      expect(result).toMatchObject({
        kind: 'rejected',
        problems: [expect.stringContaining('would forward them to')],
      });
    }
  });

  it('skips an optional provider with a warning if joining would change its upstream', async () => {
    const result = await joinAs('coder', {
      env: { XAI_API_KEY: 'k', GROQ_BASE_URL: 'https://gateway.example' },
    });
    const joined = result.kind === 'joined' ? result.joined : undefined;
    expect(joined?.providers.map(({ name }) => name)).toEqual(['openai', 'anthropic', 'gemini', 'xai']);
    expect(joined?.warnings).toMatch(/^[^\n]*--upstream groq=groq\+https:..gateway.example\n$/);
  });

  it('treats equivalent spellings of an upstream URL as equal', async () => {
    const env = {
      OPENAI_BASE_URL: `${governed.provider.openaiBaseUrl}/`,
      ANTHROPIC_BASE_URL: `${governed.provider.anthropicBaseUrl}/v1/`,
    };
    expect((await joinAs('coder', { env })).kind).toBe('joined');
  });

  it('is accepted by a sidecar of another release, which reports its real version', async () => {
    expect(await joinAs('coder', { version: '9.9.9' })).toMatchObject({
      kind: 'joined',
      joined: { about: { flyball: VERSION } },
    });
  });

  it('a client without a User-Agent is told the real version', async () => {
    const [response] = await once(get(`${governed.url}/@coder/v1/about`, { agent: false }), 'response');
    expect(await json(response)).toMatchObject({ flyball: VERSION });
  });

  it.each([
    [{ flyball: '0.4.0' }, 'runs flyball 0.4.0, which is no longer supported: upgrade it to 0.7 first'],
    [{ flyball: '0.6.0' }, 'runs flyball 0.6.0, which is no longer supported: upgrade it to 0.7 first'],
    [{ flyball: '2.0.0', joinProtocols: [1, 2] }, 'joined'],
    [{ flyball: '3.0.0', joinProtocols: [2] }, 'runs flyball 3.0.0, but this is version 0.0.0'],
    [{ flyball: '3.0.0', joinProtocols: '1' }, 'runs flyball 3.0.0, but this is version 0.0.0'],
  ])('a sidecar that reports %j gives "%s"', async (about, text) => {
    const result = await joinOther(about);
    expect(result.kind === 'joined' ? 'joined' : result.problems.join()).toContain(text);
  });

  it('does not count towards the cap on unlisted agents', async () => {
    await Promise.all(Array.from({ length: 300 }, (_, i) => joinAs(`agent-${i}`)));
    expect((await joinAs('one-more')).kind).toBe('joined');
  });
});

describe('the usage of a joined run', () => {
  it('includes only its own calls since joining, with denials by class', async () => {
    await spend('coder');
    const result = await joinAs('coder');
    await spend('other');
    for (let i = 0; i < 4; i++) await spend('coder');
    const usage = result.kind === 'joined' ? (await result.joined.usage('run'))?.usage : undefined;
    expect(usage).toMatchObject([
      { agent: 'coder', subject: 'gpt-5-mini', admitted: 2, refused: 2, refusals: { DEFERRED: 2 } },
    ]);
    const whole = governed.provider.meter.total();
    expect(usage?.[0]?.outputTokens).toBe(whole.outputTokens / 2);
  });

  it('includes only spend at guessed prices since joining', async () => {
    const ask = () =>
      askChat({ openaiBaseUrl: `${governed.url}/@coder/openai/v1` }, chatBody({ model: 'gpt-99' }));
    await ask();
    const result = await joinAs('coder');
    await ask();
    const [row] = (result.kind === 'joined' && (await result.joined.usage('run'))?.usage) || [];
    expect(row?.guessedMicros).toBeGreaterThan(0);
    expect(row?.guessedMicros).toBe(row?.spendMicros);
  });

  it('is empty if there were no calls', async () => {
    await spend('coder');
    const result = await joinAs('coder');
    expect(result.kind === 'joined' && (await result.joined.usage('run'))?.usage).toEqual([]);
  });
});

describe('the --join address', () => {
  it.each([
    ['http://127.0.0.1:15580', 'http://127.0.0.1:15580'],
    ['http://localhost:15580/', 'http://127.0.0.1:15580'],
  ])('%s is normalized to %s, so that no other program can listen on it', (text, origin) => {
    const parsed = loopbackUrl().parse(text);
    expect(parsed.kind === 'valid' && parsed.value.origin).toBe(origin);
  });

  it.each([
    'http://example.com:15580',
    'https://127.0.0.1:15580',
    'http://[::1]:15580',
    'http://127.0.0.1.example.com',
    'http://localhost.example.com',
    'http://127.0.0.1:15580/@coder',
    'http://127.0.0.1:15580/?x=1',
    'http://127.0.0.1:15580/#x',
    'http://user:word@127.0.0.1',
    'ftp://127.0.0.1',
    '127.0.0.1:15580',
  ])('%s is rejected', (text) => {
    expect(loopbackUrl().parse(text).kind).toBe('invalid');
  });
});
