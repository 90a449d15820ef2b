// A policy's `denialMessage` in each front end. The lossless conversations and test/features cover it in combination.

import { describe, expect, it } from 'vitest';
import { isApprovalWait } from '../../core/approvals/approval-denials.ts';
import { MAX_MESSAGE_LENGTH } from '../../core/denial/policy-message.ts';
import { call, inTurn, say, think } from '../../examples/provider/script/script.ts';
import { sendCall } from '../send-call.ts';
import { idle, settled, useVirtualTime } from '../time/virtual-time.ts';
import { refused } from './front-ends/grpc/limits-client.ts';
import { startWorld, TOOL } from './front-ends/grpc/world.ts';
import { type Governed, policyOf } from './governed.ts';
import { HASTY, payments, startAsking, startFleet } from './steps/approvals/world.ts';
import { ask, FORMS, noDeletes, PLAIN, post, start, startScripted } from './steps/model-tools/forms.ts';

const clock = useVirtualTime();

const MESSAGE = 'Das geht "leider" nicht. 抱歉 <b>[1]</b>';
const toField = (message = MESSAGE) => `  denialMessage: ${JSON.stringify(message)}\n`;
const SPENT = '{name: allowance, unit: Requests, budget: {limit: 0, period: Total}}';
const ONE = '{name: allowance, unit: Requests, budget: {limit: 1, period: Total}}';

describe('an error', () => {
  it.each(Object.values(PLAIN))('has only the message, and the details for programs: $name', async (form) => {
    const governed = await start({ policies: policyOf([ONE], toField()) });
    await ask(governed, form);
    const response = await post(governed, form);
    const body = JSON.parse(await response.text());
    expect([response.status, body.error.message]).toEqual([429, MESSAGE]);
    expect(body.flyball ?? body.error.flyball).toMatchObject({
      decisionId: response.headers.get('flyball-decision'),
      policy: { name: 'test', limit: 'allowance' },
    });
  });

  it.each(['抱', '"', '😀'])('fits into 2 KiB with the longest message of %s', async (letter) => {
    const message = letter.repeat(MAX_MESSAGE_LENGTH / letter.length);
    const policies = policyOf([ONE], toField(message)).replace('name: test', `name: ${'p'.repeat(253)}`);
    const governed = await start({ policies });
    await ask(governed, PLAIN.anthropic);
    const body = await ask(governed, PLAIN.anthropic);
    expect(JSON.parse(body).message).toBe(message);
    expect(Buffer.byteLength(body)).toBeLessThanOrEqual(2_048);
  });

  it("names no limit if one of the call's exceeded limits is in a policy with a message", async () => {
    const other = policyOf([ONE]).replace('name: test', 'name: other');
    const governed = await start({ policies: `${other}---\n${policyOf([ONE], toField())}` });
    await ask(governed, PLAIN.chat);
    expect(JSON.parse(await ask(governed, PLAIN.chat)).error.message).toBe(MESSAGE);
  });

  it("keeps Flyball's text if only another policy has a message", async () => {
    const other = noDeletes([], toField()).replace('name: test', 'name: other');
    const governed = await start({ policies: `${other}---\n${policyOf([SPENT])}` });
    expect(JSON.parse(await ask(governed, PLAIN.chat)).error.message).toContain('test/allowance');
  });

  it("has the message if the policy's stop ends a running call", async () => {
    const governed = await startScripted(noDeletes([], toField()));
    const answer = ask(governed, PLAIN.chat);
    await governed.upstream.next();
    governed.change(noDeletes([], `${toField()}  stops: [{allCalls: true}]\n`));
    expect(JSON.parse(await answer).error).toMatchObject({
      message: MESSAGE,
      flyball: { reason: 'INTERRUPTED' },
    });
  });

  it('has the message over gRPC, even with half of a surrogate pair', async () => {
    const { client } = await startWorld(policyOf([SPENT], toField(`${MESSAGE}\ud83d`)));
    expect(await refused(client.reserve({ call: TOOL }))).toMatchObject({ details: `${MESSAGE}?` });
  });

  it("names no approval request, and repeating it is no runaway's loop", async () => {
    const asking = await startAsking({ policies: payments(undefined, toField()) });
    const pay = async () =>
      (await sendCall(`${asking.url}/upstream/bank/make_payment`, '{"amount":500}', HASTY)).text();
    const pending = await pay();
    expect(JSON.parse(pending)).toMatchObject({ detail: MESSAGE, flyball: { reason: 'APPROVAL_PENDING' } });
    expect(isApprovalWait(pending)).toBe(true);
    await asking.person.answerNext(false);
    await idle();
    expect(JSON.parse(await pay())).toMatchObject({
      detail: MESSAGE,
      flyball: { reason: 'APPROVAL_DENIED' },
    });
  });

  it('of an MCP tool tells the model that the tool did not run', async () => {
    const governed = await start({ policies: noDeletes([], toField()), upstreams: { files: '/mcp' } });
    const request = { jsonrpc: '2.0', id: 1, method: 'tools/call', params: { name: 'delete_file' } };
    const headers = { 'content-type': 'application/json' };
    const response = await sendCall(`${governed.url}/upstream/files`, JSON.stringify(request), headers);
    expect(JSON.parse(await response.text()).result.content).toEqual([
      {
        type: 'text',
        text: `[FORBIDDEN reason=TOOL_RESTRICTED executed=false]\nThe tool was NOT run. ${MESSAGE}`,
      },
    ]);
  });
});

describe('a withheld call', () => {
  const DELETE = call('delete_file', { path: 'of-alice' });
  const PROMPT = { role: 'user', content: 'Tidy up.' };
  const startDeleting = () =>
    start({
      policies: noDeletes([], toField()),
      provider: { script: inTurn([think('Hm.'), DELETE], [think('Oh.'), say('Sorry.')]) },
    });

  /** Continues a conversation as Python's `json.dumps` writes it, and returns what the provider gets. */
  async function continueWith(governed: Governed, reply: string, more: object = {}, headers = {}) {
    const messages = [PROMPT, { role: 'assistant', content: JSON.parse(reply).content }, PROMPT];
    const body = JSON.stringify({ ...PLAIN.anthropic.body, messages, ...more }).replace(
      /[^ -~]/g,
      (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
    );
    await ask(governed, PLAIN.anthropic, {}, { body, headers });
    expect(governed.provider.problems()).toEqual([]);
    return String(governed.provider.exchanges.at(-1)?.request);
  }

  it.each(FORMS)('shows no name or id, to the user or the model: $name', async (form) => {
    const governed = await startDeleting();
    // The Responses API has an id for each item, which is not part of the text.
    const answer = (await ask(governed, form)).replaceAll(/"msg_flyball\w+"/g, '');
    expect(answer).toContain(JSON.stringify(`\n\n${MESSAGE}\n\n`).slice(1, -1));
    expect(answer).not.toMatch(/flyball|delete_file|policy/i);
    expect(governed.provider.exchanges.at(-1)?.conversation.entries.at(-1)).toEqual({
      kind: 'result',
      text: expect.stringMatching(
        /was not run: \[FORBIDDEN [^\]]+\](\n|\\n)The tool was NOT run\. Das geht .*<\/b>("\})?$/,
      ),
    });
  });

  it('is restored after the message of the policy has changed', async () => {
    const governed = await startDeleting();
    const reply = await ask(governed, PLAIN.anthropic);
    governed.change(noDeletes([], toField('No.')));
    expect(await continueWith(governed, reply)).toContain('of-alice');
  });

  it('is restored if only the settings of the request differ', async () => {
    const governed = await startDeleting();
    const settings = { max_tokens: 800, temperature: 1, metadata: { trace: 'b' } };
    expect(await continueWith(governed, await ask(governed, PLAIN.anthropic), settings)).toContain(
      'of-alice',
    );
  });

  it.each([
    ['system prompt', { system: 'The user is Bob.' }, {}],
    ['user', {}, { 'flyball-user': 'bob' }],
  ])('is not revealed to a conversation with another %s, which stays valid', async (_, more, headers) => {
    const governed = await startDeleting();
    const sent = await continueWith(governed, await ask(governed, PLAIN.anthropic), more, headers);
    expect(sent).not.toMatch(/of-alice|flyball/);
  });

  it('leaves a conversation valid that continues in another pod', async () => {
    const reply = await ask(await startDeleting(), PLAIN.anthropic);
    const other = await startScripted(noDeletes([], toField()));
    const messages = [PROMPT, { role: 'assistant', content: JSON.parse(reply).content }, PROMPT];
    const [, sent] = await Promise.all([ask(other, PLAIN.anthropic, { messages }), other.answer({})]);
    expect(sent.messages[1].content).toMatchObject([
      { thinking: 'Oh.' },
      { text: `\n\n${MESSAGE}\n\n` },
      { text: 'Sorry.' },
    ]);
  });
});

it("a person's stop shows neither their name nor their reason", async () => {
  const { sidecars, replicas } = await startFleet(policyOf([ONE], toField()));
  const act = {
    act: 'stop',
    at: new Date(clock.wallMs()).toISOString(),
    by: 'carol',
    reason: 'fraud',
    target: { user: 'ann' },
  };
  await sendCall(
    `http://127.0.0.1:${replicas[0].healthPort}/v1/stop?act=${encodeURIComponent(JSON.stringify(act))}`,
    '',
  );
  await settled();
  const { error } = JSON.parse(
    await ask(sidecars[0], PLAIN.chat, {}, { headers: { 'flyball-user': 'ann' } }),
  );
  expect(error).toMatchObject({
    message: 'This service is not available to you at the moment.',
    flyball: { reason: 'STOPPED' },
  });
});
