// A call is checked against the rules active when it is forwarded, and a response against those active when it begins.

import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { sendCall } from '../../send-call.ts';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';
import { policyOf } from '../governed.ts';
import { PATIENT, PERSON, personAt } from './approvals/world.ts';
import { ask, HEADERS, PLAIN, post, startScripted } from './model-tools/forms.ts';

useVirtualTime();

const ALONE = '{name: alone, unit: Concurrency, max: 1}';
const DELETES = {
  content: [{ type: 'tool_use', id: 't', name: 'delete_file', input: {} }],
  stop_reason: 'tool_use',
};
const DONE = { content: [{ type: 'text', text: 'Done.' }] };
const ASKS = '  requireApproval: [{tools: [make_payment]}]\n';

/** A sidecar whose only slot is taken until `free` is called. `rule` replaces the policy's other fields. */
async function startBusy(rest = '', others: string[] = []) {
  const governed = await startScripted(policyOf([ALONE, ...others], rest), PERSON);
  const first = fetch(`${governed.url}/upstream/raw/first`);
  await idle();
  expect(governed.upstream.calls).toBeGreaterThan(0);
  const expectHeld = async () => {
    await idle();
    expect(await governed.metrics()).toMatch(/\nflyball_held_calls(\{.*\})? 1\n/);
  };
  const rule = async (fields: string, limits: string[] = []): Promise<void> => {
    governed.change(policyOf([ALONE, ...limits], fields));
  };
  const free = async (): Promise<void> => {
    await governed.answer({});
    await (await first).text();
  };
  const payment = async (args: object): Promise<string> => {
    const response = await sendCall(
      `${governed.url}/upstream/raw/make_payment`,
      JSON.stringify(args),
      PATIENT,
    );
    return response.headers.get('flyball-reason') ?? 'paid';
  };
  return { ...governed, person: personAt(governed.url), expectHeld, rule, free, payment };
}

describe('a tool rule added while a model call is held', () => {
  it.each([
    ['a restriction', '  restrictedTools: [delete_file]\n'],
    ['a stop', '  stops: [{tool: delete_file}]\n'],
  ])("withholds the matching tool call in the model's response: %s", async (_, fields) => {
    const busy = await startBusy();
    const answering = ask(busy, PLAIN.anthropic, {}, { headers: PATIENT });
    await busy.expectHeld();
    await busy.rule(fields);
    await busy.free();
    await busy.answer(DELETES);
    expect((await busy.answer(DONE)).text).toContain('was not executed');
    expect(await answering).not.toContain('"tool_use"');
  });

  it('hides the tool even in a compressed request, unlike a rule that is removed during the hold', async () => {
    const HIDES = '  restrictedTools: [delete_file]\n  hideRestrictedTools: true\n';
    const tools = ['delete_file', 'read_file'].map((name) => ({ name, input_schema: {} }));
    const body = gzipSync(JSON.stringify({ ...PLAIN.anthropic.body, tools }));
    const sentAfter = async (before: string, after: string): Promise<Buffer> => {
      const busy = await startBusy(before);
      const headers = { ...HEADERS, ...PATIENT, 'content-encoding': 'gzip' };
      void post(busy, PLAIN.anthropic, {}, { body, headers }).catch(() => undefined);
      await busy.expectHeld();
      await busy.rule(after);
      await busy.free();
      const call = await busy.upstream.next();
      const sent = await call.body;
      expect(call.headers.some(([name]) => name === 'content-encoding')).toBe(sent.equals(body));
      call.socket.destroy();
      return sent;
    };
    expect(JSON.parse(String(await sentAfter('', HIDES))).tools).toEqual([tools[1]]);
    expect(await sentAfter(HIDES, '')).toEqual(body);
  });
});

it('a tool rule added while a model call is in flight withholds the matching tool call in the response', async () => {
  const governed = await startScripted(policyOf([ALONE]));
  const answering = ask(governed, PLAIN.anthropic);
  await idle();
  expect(governed.upstream.calls).toBeGreaterThan(0);
  governed.change(policyOf([ALONE], '  restrictedTools: [delete_file]\n'));
  await governed.answer(DELETES);
  expect(JSON.parse(await answering).content).toMatchObject([
    { text: expect.stringContaining('was not run') },
  ]);
});

describe('the model of a held call', () => {
  const [OPUS, HAIKU] = ['claude-opus-4-6', 'claude-haiku-4-5'];
  const budget = (percent: number): string =>
    `{name: all, unit: USD, match: {kinds: [LLM]}, budget: {limit: "1.00", period: Total}, cheaperModels: [{fromSpentPercent: ${percent}, replace: "claude-opus-*", with: ${HAIKU}}]}`;
  const spent = { content: [], model: OPUS, usage: { input_tokens: 1, output_tokens: 16_000 } };
  const askOpus = (busy: { url: string }) =>
    post(busy, PLAIN.anthropic, { model: OPUS }, { headers: PATIENT });

  it('is chosen according to the spending during the hold', async () => {
    const busy = await startBusy('', [budget(30)]);
    await busy.free();
    const first = askOpus(busy);
    await idle();
    expect(busy.upstream.calls).toBe(2);
    const second = askOpus(busy);
    await advance(1);
    await busy.expectHeld();
    expect([await busy.answer(spent), await busy.answer(DONE)]).toMatchObject([
      { model: OPUS },
      { model: HAIKU },
    ]);
    await Promise.all([first, second]);
  });

  it.each([
    [HAIKU, 200],
    [OPUS, 403],
  ])('is re-evaluated if %s becomes forbidden during the hold', async (model, status) => {
    const busy = await startBusy('', [budget(30)]);
    await busy.free();
    await Promise.all([askOpus(busy), busy.answer(spent)]);
    const running = fetch(`${busy.url}/upstream/raw/second`);
    await idle();
    expect(busy.upstream.calls).toBe(3);
    const held = askOpus(busy);
    await busy.expectHeld();
    await busy.rule('', [
      budget(30),
      `{name: no, unit: Requests, match: {models: [${model}]}, rates: [{limit: 0, window: 1s}]}`,
    ]);
    await Promise.all([running, busy.answer({})]);
    if (status === 200) expect(await busy.answer(DONE)).toMatchObject({ model: OPUS });
    expect((await held).status).toBe(status);
  });
});

describe('a held tool call', () => {
  it('waits for approval if requireApproval is added during the hold', async () => {
    const busy = await startBusy();
    const paying = busy.payment({ amount: 500 });
    await busy.expectHeld();
    await busy.rule(ASKS);
    await busy.free();
    expect((await busy.person.answerNext(false)).shown).toContain('"amount":500');
    expect([await paying, busy.upstream.calls]).toEqual(['APPROVAL_DENIED', 1]);
  });

  it('has its arguments checked by a rule added during the hold', async () => {
    const busy = await startBusy();
    const paying = busy.payment({ amount: 500 });
    await busy.expectHeld();
    await busy.rule("  restrictedCalls: [{tools: [make_payment], when: 'call.args.amount > 1000'}]\n");
    await busy.free();
    expect([await busy.answer({}), await paying]).toMatchObject([{ amount: 500 }, 'paid']);
  });

  it('is not sent if its approval is withdrawn', async () => {
    const busy = await startBusy(ASKS);
    const paying = busy.payment({ amount: 500 });
    const { id } = await busy.person.answerNext(true);
    await advance(250);
    await busy.expectHeld();
    expect((await busy.person.answer(id, false)).status).toBe(200);
    await busy.free();
    expect([await paying, busy.upstream.calls]).toEqual(['APPROVAL_DENIED', 1]);
  });
});
