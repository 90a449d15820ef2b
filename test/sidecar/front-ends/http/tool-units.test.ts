// Tests limits on tool calls, compute time and sessions, through a real sidecar.

import { afterEach, describe, expect, it } from 'vitest';
import { sendCall } from '../../../send-call.ts';
import { advance, useVirtualTime } from '../../../time/virtual-time.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { readGauges, readLimits, readRecord, readUsed, untilClear } from './books.ts';
import { askChat, chatBody } from './chat.ts';

const clock = useVirtualTime();

let governed: Governed;
afterEach(async () => governed.close());

async function start(limits: readonly string[], rest = ''): Promise<void> {
  const upstreams = { mail: '/tools' };
  governed = await startGoverned({ policies: policyOf(limits, rest), upstreams, settings: { grace: 0 } });
}

/** Calls a tool. `provider` holds settings for the mock server. */
function callTool(
  tool: string,
  headers: Readonly<Record<string, string>> = {},
  signal: AbortSignal | null = null,
): Promise<Response> {
  return sendCall(`${governed.url}/upstream/mail/${tool}`, '{}', headers, signal);
}

async function statusOf(tool: string, headers: Readonly<Record<string, string>> = {}): Promise<number> {
  const response = await callTool(tool, headers);
  await response.arrayBuffer();
  return response.status;
}

/** Returns the seconds of compute time remaining in the only limit. */
async function leftSeconds(): Promise<number> {
  return Number((await readLimits(governed)).limits[0]?.remaining);
}

/** Returns a function that reports the elapsed seconds. */
function createStopwatch(): () => number {
  const startedMs = clock.nowMs();
  return () => (clock.nowMs() - startedMs) / 1_000;
}

describe('a minimal tool policy', () => {
  it('allows five emails an hour and no deletions, and denies with problem details', async () => {
    await start(
      [
        '{name: tokens-per-user, per: [user], unit: TotalTokens, rates: [{limit: 10k, window: 1h}]}',
        '{name: email, match: {tools: [send_email]}, unit: ToolCalls, rates: [{limit: 5, window: 1h}]}',
      ],
      '  restrictedTools: [delete_file]\n',
    );
    for (let i = 0; i < 5; i++) expect(await statusOf('send_email')).toBe(200);
    const denied = await callTool('send_email');
    expect(denied.status).toBe(429);
    expect(denied.headers.get('flyball-reason')).toBe('TOOL_RATE_EXCEEDED');
    expect(await denied.json()).toMatchObject({
      'violated-policies': ['test/email'],
      flyball: {
        violations: [{ limit: { unit: 'tool_calls', quota: 5, remaining: 0, windowSeconds: 3_600 } }],
      },
    });
    expect(await statusOf('read_email')).toBe(200);
    expect(await statusOf('delete_file')).toBe(403);
    expect(governed.provider.meter.total({ path: '/tools/send_email' }).calls).toBe(5);
  });
});

describe('a limit on tool calls', () => {
  const ALL_TOOLS = '{name: tools, unit: ToolCalls, rates: [{limit: 100, window: 744h}]}';
  const KIND_TOOL =
    '{name: kind, match: {kinds: [Tool]}, unit: Requests, rates: [{limit: 100, window: 744h}]}';
  const KIND_HTTP =
    '{name: http, match: {kinds: [HTTP]}, unit: Requests, rates: [{limit: 100, window: 744h}]}';

  it('counts only tool calls, exactly like a limit that matches `kind: Tool`', async () => {
    await start([ALL_TOOLS, KIND_TOOL, KIND_HTTP]);
    expect(await statusOf('search')).toBe(200);
    expect(await statusOf('')).toBe(404);
    expect((await askChat(governed, chatBody({}))).status).toBe(200);
    // A provider's free route does not count as a tool call.
    await (await fetch(`${governed.openaiBaseUrl}/models`)).arrayBuffer();
    expect(await readUsed(governed)).toEqual({ tools: 2, kind: 2, http: 3 });
  });

  it('counts a call that returned an error, and refunds one that never reached the tool', async () => {
    await start([ALL_TOOLS]);
    expect(await statusOf('search', { 'x-provider-status': '500' })).toBe(500);
    expect(await readUsed(governed)).toEqual({ tools: 1 });
    await governed.provider.close();
    const response = await callTool('search');
    await response.arrayBuffer();
    expect(response.status).toBe(502);
    await untilClear(governed);
    expect(await readUsed(governed)).toEqual({ tools: 1 });
  });

  it('is exact when configured as strict', async () => {
    await start([
      '{name: mail, unit: ToolCalls, rates: [{limit: 20, window: 1h, strict: true}], onLimit: {action: Deny}}',
    ]);
    const seconds = createStopwatch();
    const answers = await Promise.all(Array.from({ length: 50 }, () => callTool('send')));
    await Promise.all(answers.map((answer) => answer.arrayBuffer()));
    const took = seconds();
    const denied = answers.filter(({ status }) => status === 429);
    expect(denied.length).toBe(30);
    expect(governed.provider.meter.total().calls).toBe(20);
    // Twenty may retry in one hour and the rest in two. Each queue position is 180 s, with 10 % spacing and 5 s of
    // jitter.
    const waits = denied.map(({ headers }) => Number(headers.get('retry-after'))).sort((a, b) => a - b);
    for (const [at, wait] of waits.entries()) {
      const rounds = at < 20 ? 1 : 2;
      expect(wait).toBeGreaterThanOrEqual(rounds * 3_600 - 1 - took);
      expect(wait).toBeLessThanOrEqual(rounds * (3_600 + 18 + 6));
    }
    expect((await readLimits(governed)).limits).toMatchObject([
      { quota: 20, burst: 20, remaining: 0, windowSeconds: 3_600, usedPercent: 100 },
    ]);
  });

  it('reports the full amount of a strict limit in the RateLimit headers, and the bucket level as the remaining amount', async () => {
    await start(['{name: calls, unit: Requests, rates: [{limit: 1k, window: 744h, strict: true}]}']);
    const response = await callTool('search');
    await response.arrayBuffer();
    expect(response.headers.get('ratelimit-policy')).toBe('"test/calls";q=1000;qu="requests";w=2678400');
    expect(response.headers.get('ratelimit')).toMatch(/^"test\/calls";r=199;t=\d+$/);
  });
});

describe('a limit on compute time', () => {
  const TIME = '{name: time, unit: ComputeSeconds, rates: [{limit: 600, window: 744h}]}';

  it('charges a running tool every second, and charges the elapsed time when the caller disconnects', async () => {
    await start([TIME]);
    const leave = new AbortController();
    const seconds = createStopwatch();
    const answer = callTool('render', { 'x-provider-think-ms': '60000' }, leave.signal).catch(
      () => undefined,
    );
    await advance(1_000);
    expect(await leftSeconds()).toBeLessThanOrEqual(599);
    const sinceAllowed = createStopwatch();
    await advance(2_000);
    const running = await leftSeconds();
    expect(running).toBeLessThan(599);
    expect(600 - running).toBeLessThan(seconds() + 0.01);
    const ranAtLeast = sinceAllowed();
    leave.abort();
    await answer;
    await untilClear(governed);
    const left = await leftSeconds();
    expect(600 - left).toBeGreaterThan(ranAtLeast - 0.01);
    expect(600 - left).toBeLessThan(seconds() + 0.01);
    expect(await readGauges(governed)).toEqual([0, 0, 0]);
  });

  it('charges tool calls their duration, even if they fail, and does not charge model calls', async () => {
    await start([TIME]);
    const seconds = createStopwatch();
    expect(await statusOf('quick')).toBe(200);
    await untilClear(governed);
    const took = seconds();
    const afterQuick = await leftSeconds();
    expect(600 - afterQuick).toBeLessThan(took + 0.01);
    expect(await statusOf('failing', { 'x-provider-status': '503', 'x-provider-think-ms': '60' })).toBe(503);
    await untilClear(governed);
    const afterFailing = await leftSeconds();
    expect(afterFailing).toBeLessThanOrEqual(afterQuick - 0.05);
    expect((await askChat(governed, chatBody({}), { 'x-provider-think-ms': '200' })).status).toBe(200);
    // The limit refills one millisecond every 5 s.
    expect(await leftSeconds()).toBeCloseTo(afterFailing, 1);
  });

  it("reserves a tool's typical duration once it has enough samples", async () => {
    await start([TIME]);
    const setAside = async (): Promise<number | undefined> => {
      const answer = await callTool('quick');
      await answer.arrayBuffer();
      return (await readRecord(governed, answer)).decision.limits[0]?.requested;
    };
    expect(await setAside()).toBe(1_000);
    for (let i = 0; i < 40; i++) expect(await statusOf('quick')).toBe(200);
    expect(await setAside()).toBeLessThan(900);
  });
});

describe('a limit on sessions', () => {
  it('allows active sessions and denies new ones with a retry time', async () => {
    await start([
      '{name: sessions, unit: Sessions, rates: [{limit: 2, window: 10m}], onLimit: {action: Deny}}',
    ]);
    const as = (session: string) => ({ 'session-id': session });
    const seconds = createStopwatch();
    expect(await statusOf('search', as('a'))).toBe(200);
    expect((await askChat(governed, chatBody({}), as('b'))).status).toBe(200);
    const denied = await askChat(governed, chatBody({}), as('c'));
    expect(denied.status).toBe(429);
    expect(denied.headers.get('flyball-reason')).toBe('SESSIONS_EXCEEDED');
    const wait = Number(denied.headers.get('retry-after'));
    expect(wait).toBeGreaterThan(599 - seconds());
    expect(wait).toBeLessThanOrEqual(605);
    for (let i = 0; i < 3; i++) expect(await statusOf('search', as('b'))).toBe(200);
    expect(await statusOf('search', as('a'))).toBe(200);
    expect(await statusOf('search', as('c'))).toBe(429);
    expect((await readLimits(governed)).limits).toMatchObject([
      { unit: 'Sessions', quota: 2, remaining: 0, windowSeconds: 600 },
    ]);
  });
});
