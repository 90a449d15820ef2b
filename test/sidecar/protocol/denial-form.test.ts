import { describe, expect, it } from 'vitest';
import type { LongDenials } from '../../../lib/agent-env/call-settings.ts';
import { sendCall } from '../../send-call.ts';
import { useVirtualTime } from '../../time/virtual-time.ts';
import { type Governed, policyOf, startGoverned } from '../governed.ts';

const clock = useVirtualTime();

const CODEX = 'codex_exec/0.177.3 (Debian 12.0.0; x86_64) xterm (codex_exec; 0.177.3)';
const CLAUDE_CODE = 'claude-cli/2.1.357 (external, sdk-cli)';

const HOURLY = '{name: hourly, unit: Requests, rates: [{limit: 1, window: 1h}], onLimit: {action: Deny}}';
const TOTAL = '{name: total, unit: Requests, budget: {limit: 1, period: Total}}';
const SMALL = '{name: small, unit: TotalTokens, reserve: Strict, rates: [{limit: 10, window: 1h}]}';

type Denial = { readonly status: number; readonly headers: Headers; readonly error: Record<string, unknown> };

async function denied(
  setup: string | { limit: string; name?: string; longDenials?: LongDenials },
  path: string,
  client: string,
  content = 'hello',
): Promise<Denial> {
  const { limit, name = 'test', ...settings } = typeof setup === 'string' ? { limit: setup } : setup;
  const policies = policyOf([limit]).replace('name: test', `name: ${name}`);
  const governed: Governed = await startGoverned({ policies, settings });
  const ask = (): Promise<Response> =>
    sendCall(
      `${governed.url}${path}`,
      {
        model: 'm',
        max_tokens: 50,
        input: 'hello',
        messages: [{ role: 'user', content }],
      },
      { 'user-agent': client },
    );
  await (await ask()).text();
  const { status, headers, ...answer } = await ask().then(async (response) => ({
    status: response.status,
    headers: response.headers,
    body: (await response.json()) as { error: Record<string, unknown> },
  }));
  await governed.close();
  return { status, headers, error: answer.body.error };
}

describe('a client-specific denial response', () => {
  it('reports the limit and its reset time in the fields that Codex reads', async () => {
    const { status, headers, error } = await denied(HOURLY, '/openai/v1/responses', CODEX);
    expect([status, error.type, error.code]).toEqual([429, 'usage_limit_reached', 'insufficient_quota']);
    expect(headers.get('x-codex-promo-message')).toMatch(
      /^The limit of 1 request per hour does not allow this call until \d\d:\d\d .*\. Limit reached for test\/hourly \(requests per 3600 s\): limit 1, left 0, requested 1$/,
    );
    const inSeconds = Number(error.resets_at) - clock.wallMs() / 1_000;
    expect(Math.abs(inSeconds - Number(headers.get('retry-after')))).toBeLessThan(60);
  });

  it('begins with a plain sentence inside an agent, and is otherwise the message that a program gets', async () => {
    const messageFor = async (client: string) =>
      (await denied(TOTAL, '/anthropic/v1/messages', client)).error.message;
    const usual = await messageFor('Anthropic/Python 1.0');
    expect(usual).toMatch(/^Budget used up for test\/total/);
    expect(await messageFor(CLAUDE_CODE)).toBe(`The budget of 1 request in total is used up. ${usual}`);
  });

  it.each([
    [HOURLY, 140, 'The limit of', 'hourly (requests per 3600 s)'],
    [HOURLY, 220, 'Limit reached', 'hourly (requests per 3600 s)'],
    [TOTAL, 160, 'Budget used up', 'total (requests in total)'],
  ])('names %s within 300 characters if the policy name has %i', async (limit, length, start, end) => {
    const name = 'platform.'
      .repeat(30)
      .slice(0, length - 1)
      .concat('x');
    const { error } = await denied({ limit, name }, '/anthropic/v1/messages', CLAUDE_CODE);
    const shown = String(error.message).slice(0, 300);
    expect(shown.slice(0, start.length)).toBe(start);
    expect(shown).toContain(`${name}/${end}`);
  });

  it.each([
    [
      'models: [m]',
      CLAUDE_CODE,
      /^The model "m" is not allowed for this call\. The call is not allowed by [^"]*$/,
    ],
    [
      'when: call.model != "n"',
      'Anthropic/Python 1.0',
      /^The call is not allowed by .* 0\. The model "m" is not/,
    ],
    ['kinds: [LLM]', CLAUDE_CODE, /^The call is not allowed by [^"]*$/],
  ])('names the model only if a limit of 0 matches by it: %s', async (match, client, message) => {
    const limit = `{name: tier, match: {${match}}, unit: Requests, rates: [{limit: 0, window: 1m}]}`;
    expect((await denied(limit, '/anthropic/v1/messages', client)).error.message).toMatch(message);
  });

  it('uses status 429 for Claude Code when a call is too large', async () => {
    const { status, headers, error } = await denied(SMALL, '/anthropic/v1/messages', CLAUDE_CODE);
    expect([status, error.type]).toEqual([429, 'billing_error']);
    expect(headers.get('x-should-retry')).toBe('false');
    expect(error.message).toContain('The call is too large for test/small');
  });

  it('sets the unified rate limit headers that Claude Code reads behind a gateway', async () => {
    const { status, headers, error } = await denied(HOURLY, '/anthropic/v1/messages', CLAUDE_CODE);
    expect([status, error.type]).toEqual([429, 'rate_limit_error']);
    expect(headers.get('anthropic-ratelimit-unified-status')).toBe('rejected');
  });

  it('uses a non-retryable status for Hermes, which is identified by its prompt', async () => {
    const statusFor = async (content: string) =>
      (await denied(HOURLY, '/openai/v1/chat/completions', 'OpenAI/Python 3.0', content)).status;
    expect([
      await statusFor(
        'You run on Hermes Agent (by Nous Research). When the user needs help with Hermes itself',
      ),
      await statusFor('hello'),
    ]).toEqual([422, 429]);
  });

  it('uses a non-retryable status for opencode, which would otherwise sleep until the limit resets', async () => {
    const { status, error } = await denied(HOURLY, '/openai/v1/responses', 'opencode/1.19.5 (linux; x64)');
    expect([status, error.type]).toEqual([403, 'insufficient_quota']);
  });

  it.each([
    ['DEFERRED', HOURLY],
    ['EXHAUSTED', TOTAL],
    ['TOO_LARGE', SMALL],
    ['FORBIDDEN', '{name: top-500, unit: Requests, rates: [{limit: 0, window: 1h}]}'],
  ])('keeps opencode from sleeping if it retries a %s denial for its digits', async (denyClass, limit) => {
    const { headers, error } = await denied(limit, '/openai/v1/responses', 'opencode/1.19.5 (linux; x64)');
    expect(error.flyball).toMatchObject({ class: denyClass });
    expect(headers.get('retry-after-ms')).toBe('1');
  });

  it.each([HOURLY, TOTAL])(
    'gives a smolagents agent none of the words at which it sleeps: %s',
    async (limit) => {
      const prompt = 'You are an expert assistant who can solve any task using code blobs.';
      const { status, error } = await denied(
        limit,
        '/openai/v1/chat/completions',
        'OpenAI/Python 3.0',
        prompt,
      );
      expect(status).toBe(422);
      expect(JSON.stringify(error)).not.toMatch(/rate[ _]limit|too many requests/i);
    },
  );

  it.each([HOURLY, TOTAL])('gives pi none of the words at which it retries: %s', async (limit) => {
    const prompt = 'You are an expert coding assistant operating inside pi, a coding agent harness.';
    const { status, error } = await denied(limit, '/openai/v1/chat/completions', 'OpenAI/JS 6.26.0', prompt);
    expect(status).toBe(422);
    expect(error.message).not.toMatch(/rate.?limit|too many requests/i);
  });

  it.each([
    ['Hermes', 'claude-code/2.1.74 (external, cli)', 'When the user needs help with Hermes itself', 422],
    ['pi', 'claude-cli/2.1.75', 'You are an expert coding assistant operating inside pi,', 422],
    ['OpenClaw', 'claude-cli/2.1.278', 'Runtime: agent=main | session=main | host=a', 429],
  ])('recognizes %s, which poses as Claude Code on a subscription', async (_, client, prompt, expected) => {
    const { status, headers } = await denied(HOURLY, '/anthropic/v1/messages', client, prompt);
    expect([status, headers.has('anthropic-ratelimit-unified-status')]).toEqual([expected, false]);
  });

  it.each([
    ['pi', 429, 'pi (linux 6.1; x64)', 'hello'],
    ['smolagents', 429, 'OpenAI/Python 3.0', 'You are an expert assistant who can solve any task using'],
    [
      'aider',
      429,
      'litellm/1.0',
      'Respect and use existing conventions, libraries, etc that are already present',
    ],
    ['Hermes', 422, 'OpenAI/Python 3.0', 'When the user needs help with Hermes itself'],
  ])('with --long-denials retry, gives %s status %i, as 0.4 did', async (_, status, client, prompt) => {
    for (const limit of [HOURLY, TOTAL])
      expect(
        await denied({ limit, longDenials: 'retry' }, '/openai/v1/chat/completions', client, prompt),
      ).toMatchObject({
        status,
      });
  });

  it("repeats the status in the body for Google's format", async () => {
    const path = '/gemini/v1beta/models/gemini-2.5-flash:generateContent';
    const { status, error } = await denied(HOURLY, path, 'opencode/1.19.5 (linux; x64)');
    expect([status, error.code]).toEqual([403, 403]);
  });

  it('uses the default format for other clients', async () => {
    const long = await denied(HOURLY, '/openai/v1/responses', 'OpenAI/Python 3.75.0');
    expect([long.status, long.error.type]).toEqual([429, 'insufficient_quota']);
    expect(long.headers.has('x-codex-promo-message')).toBe(false);
    const large = await denied(SMALL, '/anthropic/v1/messages', 'Anthropic/JS 1.23.0');
    expect([large.status, large.error.type]).toEqual([413, 'request_too_large']);
  });
});
