// Escalation for callers that ignore waits, tested through a real sidecar.

import { expect, it } from 'vitest';
import { sendCall } from '../../../send-call.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import type { Governed } from '../../governed.ts';
import { PLAIN, post, start } from '../model-tools/forms.ts';
import { HASTY, watching } from './loops.ts';

useVirtualTime();

/** Allows one call every 50 s. */
const LIMIT =
  '  limits: [{name: calls, unit: Requests, rates: [{limit: 1, window: 50s}], onLimit: {action: Deny}}]\n';

async function reasonOf(response: Response): Promise<string> {
  return /"reason":"(\w+)"/.exec(await response.text())?.[1] ?? 'allowed';
}

async function ask(
  governed: Governed,
  texts: string,
  headers: Record<string, string> = HASTY,
): Promise<string[]> {
  const reasons = [];
  for (const text of texts) {
    const messages = [{ role: 'user', content: `${'Long. '.repeat(400)}${text}` }];
    reasons.push(await reasonOf(await post(governed, PLAIN.chat, { messages }, { headers })));
  }
  return reasons;
}

const RATE = 'REQUEST_RATE_EXCEEDED';

it('the fifth premature retry of a denied call is denied as LOOPING, and other calls are unaffected', async () => {
  const governed = await start({ policies: watching('Throttle', LIMIT), workload: { agent: 'coder' } });
  expect(await ask(governed, 'aaaaaaaab')).toEqual([
    'allowed',
    ...Array(5).fill(RATE),
    'LOOPING',
    'LOOPING',
    RATE,
  ]);
  expect(governed.runaways).toEqual([
    expect.stringMatching(
      /^coder repeated a denied call 5 times before its wait was over. That call is denied until \S+Z.$/,
    ),
  ]);
});

it.each([
  ['Alert', true],
  ['None', false],
])('no retry is held or denied as LOOPING under %s', async (action, isCounted) => {
  const governed = await start({ policies: watching(action, LIMIT) });
  expect(await ask(governed, 'aaaaaaaa', {})).toEqual(['allowed', ...Array(7).fill(RATE)]);
  expect((await governed.metrics()).includes('rule="ignored_wait"')).toBe(isCounted);
});

/** Starts the third early retry, which is held for 30 s. */
async function startHeld() {
  const governed = await start({ policies: watching('Throttle', LIMIT) });
  for (let at = 0; at < 4; at += 1) await (await post(governed, PLAIN.chat, {}, { headers: HASTY })).text();
  const leaving = new AbortController();
  const response = post(governed, PLAIN.chat, {}, { signal: leaving.signal });
  await idle();
  expect(await governed.metrics()).toMatch(/rule="ignored_wait".* 3$/m);
  return { governed, leaving, response };
}

it('a held retry is denied when the sidecar shuts down', async () => {
  const { governed, response } = await startHeld();
  await governed.sidecar.close();
  expect((await response).status).toBe(503);
});

it('a held retry is recorded as aborted when its caller disconnects', async () => {
  const { governed, leaving, response } = await startHeld();
  leaving.abort();
  await expect(response).rejects.toThrow();
  await idle();
  expect(await governed.metrics()).toMatch(/flyball_decisions_total.*outcome="aborted".* 1$/m);
});

it('MCP retries are identified by their arguments, not their id', async () => {
  const governed = await start({ policies: watching('Throttle', LIMIT), upstreams: { tools: '/tools' } });
  const call = (id: number, page: number) =>
    sendCall(
      `${governed.url}/upstream/tools/mcp`,
      {
        jsonrpc: '2.0',
        id,
        method: 'tools/call',
        params: { name: 'read', arguments: { page } },
      },
      { accept: 'application/json, text/event-stream' },
    ).then((response) => response.text());
  for (const page of [1, 2, 3]) await call(page, page);
  expect(await governed.metrics()).not.toContain('rule="ignored_wait"');
  const repeat = call(4, 2);
  await idle();
  expect(await governed.metrics()).toContain('rule="ignored_wait"');
  governed.change(watching('Throttle', `${LIMIT}  stops: [{allCalls: true}]\n`));
  expect(await repeat).toContain('The call was not executed.');
});
