// Limits with an expression, enforced on real calls.

import { afterEach, describe, expect, it } from 'vitest';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { readLimits, readRecord, readUsed } from './books.ts';
import { askChat, chatBody } from './chat.ts';

let governed: Governed;
afterEach(async () => governed.close());

/** A limit of one request for calls that match the expression. */
function limitWhen(when: string, more = ''): string {
  return `{name: w, match: {when: '${when}'}, unit: Requests, rates: [{limit: 1, window: 744h}], onLimit: {action: Deny}${more}}`;
}

async function start(...limits: readonly string[]): Promise<void> {
  governed = await startGoverned({ policies: policyOf(limits), upstreams: { tools: '/tools' } });
}

async function ask(path: string, init: RequestInit = {}): Promise<number> {
  const response = await fetch(`${governed.url}${path}`, init);
  await response.arrayBuffer();
  return response.status;
}

describe('a limit with an expression', () => {
  it('counts only the calls for which the expression is true', async () => {
    await start(limitWhen('call.method == "DELETE" && call.path.startsWith("/mail/")'));
    const remove = { method: 'DELETE' };
    expect(await ask('/upstream/tools/mail/1', remove)).toBe(200);
    expect(await ask('/upstream/tools/mail/2', remove)).toBe(429);
    expect(await ask('/upstream/tools/mail/2')).toBe(200);
    expect(await ask('/upstream/tools/files/2', remove)).toBe(200);
    expect(await readUsed(governed)).toEqual({ w: 1 });
  });

  it("can read the caller's identity, with an empty string for a missing name", async () => {
    await start(limitWhen('call.user == ""'));
    const named = { headers: { 'flyball-user': 'ann' } };
    const statuses = [];
    for (const init of [{}, named, named, {}]) statuses.push(await ask('/upstream/tools/x', init));
    expect(statuses).toEqual([200, 200, 200, 429]);
  });

  it("can read a model call's estimated cost and output cap", async () => {
    await start(limitWhen('call.inputTokens > 500 || call.maxOutputTokens > 1000'));
    const small = chatBody({});
    const long = chatBody({ messages: [{ role: 'user', content: 'word '.repeat(2_000) }] });
    const open = chatBody({ max_completion_tokens: 2_000 });
    const statuses = [];
    for (const body of [small, long, open, small, long])
      statuses.push((await askChat(governed, body)).status);
    expect(statuses).toEqual([200, 200, 429, 200, 429]);
  });

  it('applies to a paid route whose model cannot be determined', async () => {
    await start(limitWhen('call.model.startsWith("gpt-5")'));
    const speak = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    await ask('/openai/v1/audio/speech', speak);
    expect(await ask('/openai/v1/audio/speech', speak)).toBe(429);
    expect(await ask('/upstream/tools/x')).toBe(200);
  });

  it('records denials without enforcing them in Shadow mode', async () => {
    await start(limitWhen('call.path.endsWith("/x")', ', mode: Shadow'));
    expect([await ask('/upstream/tools/x'), await ask('/upstream/tools/y')]).toEqual([200, 200]);
    const response = await fetch(`${governed.url}/upstream/tools/x`);
    expect(response.status).toBe(200);
    const record = await readRecord(governed, response);
    expect(JSON.stringify(record)).toContain('REQUEST_RATE_EXCEEDED');
  });

  it('shows the expression to the agent verbatim', async () => {
    await start(limitWhen('call.user != "ci"'));
    expect((await readLimits(governed)).limits[0]?.match).toEqual({ when: 'call.user != "ci"' });
  });
});
