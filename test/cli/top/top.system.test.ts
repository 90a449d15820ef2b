import { spawn } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { middayZone } from '../../midday-zone.ts';
import { sendCall } from '../../send-call.ts';
import { untilHeld } from '../../sidecar/front-ends/http/books.ts';
import { askChat, chatBody } from '../../sidecar/front-ends/http/chat.ts';
import { type Governed, policyOf, startGoverned } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { FLYBALL, flyball } from '../flyball.ts';

/** Runs a command on a pseudo-terminal and forwards input to it. */
const ON_A_TERMINAL = 'import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) >> 8)';

let governed: Governed;
beforeAll(async () => {
  governed = await startGoverned({
    policies: policyOf([
      '{name: calls, per: [agent, user], unit: Requests, rates: [{limit: 4, window: 744h}], onLimit: {action: Deny}}',
      '{name: spend, unit: USD, budget: {limit: "2.50", period: Total}}',
      `{name: daily, unit: USD, budget: {limit: "100.00", period: Day, timeZone: ${middayZone()}}}`,
      '{name: slots, per: [session], unit: Concurrency, max: 1, onLimit: {action: Hold, maxWait: 30s}}',
    ]),
  });
  const as = (agent: string) => ({ openaiBaseUrl: `${governed.url}/@${agent}/openai/v1` });
  for (let i = 0; i < 5; i++) await askChat(as('coder'), chatBody({ user: 'ann' }));
  await askChat(as('mailer'), chatBody({ user: 'bob\u009b2J\u202e' }));
});
afterAll(() => governed.close());

describe('flyball top --once', () => {
  it('prints agents, and limits sorted by utilization', async () => {
    const { code, out, err } = await flyball(['top', '--url', governed.url, '--once']);
    expect([code, err]).toEqual([0, '']);
    const cells = out.split('\n').map((line) => line.split(/\s{2,}/));
    expect(cells.find(([first]) => first === 'coder')?.slice(0, 6)).toEqual([
      'coder',
      expect.stringMatching(/^0\.[01]$/),
      '0',
      '0',
      '1',
      expect.stringMatching(/^\d+$/),
    ]);
    const limits = cells.filter(([first]) => first?.startsWith('test/'));
    expect(limits[0]?.slice(0, 5)).toEqual([
      'test/calls',
      'Requests/744h',
      'agent=coder user=ann',
      '100 %',
      '0',
    ]);
    const spend = limits.find(([name]) => name === 'test/spend');
    expect([spend?.[1], spend?.[2], spend?.at(-1)]).toEqual(['USD/Total', '-', 'never']);
    expect(limits.find(([name]) => name === 'test/daily')?.slice(1)).toEqual([
      'USD/Day',
      '-',
      '0 %',
      expect.any(String),
      expect.stringMatching(/^\d+ (s|min|h|d)( \d+ (s|min|h))?$/),
    ]);
    expect(limits[1]?.slice(0, 5)).toEqual([
      'test/calls',
      'Requests/744h',
      'agent=mailer user=bob2J',
      '25 %',
      '3',
    ]);
  });

  it('prints no control characters from names', async () => {
    const { out } = await flyball(['top', '--url', governed.url]);
    expect(out.replaceAll('\n', '')).not.toMatch(/\p{C}/u);
  });

  it('prints the same data, with rates, as one line of JSON', async () => {
    const { out } = await flyball(['top', '--url', `${governed.url}/@coder`, '--json']);
    expect(out.trimEnd().split('\n')).toHaveLength(1);
    expect(JSON.parse(out)).toMatchObject({
      flyball: '0.0.0',
      namespace: 'default',
      agents: [
        { agent: 'coder', admitted: 4, refused: 1, heldNow: 0 },
        { agent: 'mailer', admitted: 1 },
      ],
    });
  });

  it("includes the last minute's calls and tokens, even those from before `top` started", async () => {
    for (let i = 0; i < 3; i++)
      await askChat({ openaiBaseUrl: `${governed.url}/@new/openai/v1` }, chatBody({}));
    const { agents } = JSON.parse((await flyball(['top', '--url', governed.url, '--json'])).out);
    const { inputTokens, outputTokens, callsPerSecond, tokensPerMinute } = agents.at(-1);
    expect([callsPerSecond, tokensPerMinute]).toEqual([3 / 60, inputTokens + outputTokens]);
    expect(tokensPerMinute).toBeGreaterThan(0);
  });

  it.each([
    [['top', '--url', 'http://127.0.0.1:1'], 125, 'no sidecar responded at http://127.0.0.1:1'],
    [['top', 'http://127.0.0.1:1'], 2, 'To specify an address, use --url'],
  ])('%j exits with %d and prints a usage hint', async (words, code, text) => {
    const end = await flyball(words);
    expect([end.code, end.out, end.err.includes(text)]).toEqual([code, '', true]);
  });
});

describe('flyball top on a terminal', () => {
  it('updates live and restores the screen on Ctrl-C', async () => {
    const child = spawn('python3', ['-c', ON_A_TERMINAL, FLYBALL, 'top', '--url', governed.url], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const ended = new Promise<number | null>((resolve) => child.once('close', resolve));
    let text = '';
    child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
    });
    await until(
      () => text,
      (shown) => shown.includes('coder'),
    );
    const leave = new AbortController();
    const held = openTwo(leave.signal);
    await untilHeld(governed, 1);
    // `busy` has one call in flight and one held.
    await until(
      () => text,
      (shown) => /busy +\d+\.\d +2 +1 /.test(shown),
    );
    child.stdin.write('\u0003');
    expect(await ended).toBe(0);
    expect(text.startsWith('\u001b[?1049h\u001b[?25l')).toBe(true);
    expect(text.trimEnd().endsWith('\u001b[?25h\u001b[?1049l')).toBe(true);
    leave.abort();
    await held;
  });
});

/** Starts two calls in one session, of which the second is held. `signal` aborts both. */
async function openTwo(signal: AbortSignal): Promise<void> {
  const send = (): Promise<unknown> =>
    sendCall(
      `${governed.url}/@busy/openai/v1/chat/completions`,
      chatBody({ user: 'cid', prompt_cache_key: 'one' }),
      { 'x-provider-think-ms': '600000' },
      signal,
    );
  await Promise.allSettled([send(), send()]);
}
