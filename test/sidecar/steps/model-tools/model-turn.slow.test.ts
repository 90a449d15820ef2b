// Tool calls in the responses of a strict mock. The SDK tests cover complete agent loops.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { describeDecision } from '../../../../cli/explain/explain.ts';
import { call, inTurn, say, think } from '../../../../examples/provider/script/script.ts';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { readLogFile } from '../../../../sidecar/observe/records/log-file.ts';
import { sumUsage } from '../../../../sidecar/observe/records/usage-totals.ts';
import { tools as anthropic } from '../../../../sidecar/protocol/anthropic/messages/tools/dialect.ts';
import { tools as chat } from '../../../../sidecar/protocol/openai/chat/tools/dialect.ts';
import { tools as responses } from '../../../../sidecar/protocol/openai/responses/tools/dialect.ts';
import { WithheldMemory } from '../../../../sidecar/steps/model-tools/withheld-memory.ts';
import { RecordStore } from '../../../../sidecar/steps/record-store.ts';
import { SILENT } from '../../../silent-log.ts';
import { temporaryFolder } from '../../../temporary-folder.ts';
import { readUsed, untilClear, untilHeld } from '../../front-ends/http/books.ts';
import { type Governed, policyOf } from '../../governed.ts';
import { ask, FORMS, LIST, noDeletes, PLAIN, STREAMED, start } from './forms.ts';

const DELETE = call('delete_file', { path: '§' });
const MAIL = call('send_email', { to: '¶' });
const NOTICE = '[The tool delete_file was not run: The policy test does not allow this tool. (flyball ';

const deleteThenSay = () => inTurn([think('Hm.'), say('Grüße.'), DELETE], [think('Oh.'), say('Done.')]);

function mails(rate: string): string {
  return noDeletes([`{name: mails, match: {tools: [send_email]}, unit: ToolCalls, rates: [${rate}]}`]);
}

function lastEntries({ provider }: Governed) {
  expect(provider.problems()).toEqual([]);
  return provider.exchanges.at(-1)?.conversation.entries ?? [];
}

/** The last count that a body reports for each kind of token. */
function lastCounts(body: string): object {
  const counts = body.matchAll(/"(\w+(?:_tokens|TokenCount))": ?(\d+)/g);
  return Object.fromEntries(Array.from(counts, ([, name, count]) => [name, count]));
}

describe.each(FORMS)('a model turn under tool rules ($name)', (form) => {
  it('forwards a request and response with allowed calls unchanged, and counts the calls', async () => {
    const script = inTurn([think('Hm.'), say('Grüße.'), MAIL, call('Read', {}), MAIL]);
    const governed = await start({ policies: mails('{limit: 5, window: 24h}'), provider: { script } });
    const answer = await ask(governed, form);
    const [exchange] = governed.provider.exchanges;
    expect(String(exchange?.request)).toBe(JSON.stringify(form.body, null, 1));
    expect(answer).toBe(String(exchange?.response));
    expect(await readUsed(governed)).toEqual({ calls: 1, mails: 2 });
  });

  it('sends the follow-up request in the same concurrency slot, and charges both responses', async () => {
    const policies = noDeletes([
      '{name: slot, unit: Concurrency, max: 1, onLimit: {action: Deny}}',
      '{name: tokens, unit: TotalTokens, budget: {limit: 1M, period: Total}}',
    ]);
    const governed = await start({ policies, provider: { script: deleteThenSay() } });
    const answer = await ask(governed, form);
    expect(answer).toContain(NOTICE);
    const [, id = ''] = /, decision (\w+)\)]/.exec(answer) ?? [];
    expect(governed.sidecar.decision(id)?.decision).toMatchObject({ tool: 'delete_file', outcome: 'deny' });
    expect(answer).toMatch(/Grü.*flyball.*Done/s);
    expect(answer).not.toContain('§');
    expect(lastEntries(governed).slice(-2)).toMatchObject([
      DELETE,
      { kind: 'result', text: expect.stringContaining('was not run') },
    ]);
    await untilClear(governed);
    const { inputTokens, outputTokens } = governed.provider.meter.total();
    expect(sumUsage(governed.sidecar.usage())).toMatchObject({ inputTokens, outputTokens });
    expect(await readUsed(governed)).toMatchObject({ calls: 2, tokens: inputTokens + outputTokens });
  });

  it("sends the client only the last response's usage", async () => {
    const governed = await start({ provider: { script: deleteThenSay() } });
    const answer = await ask(
      governed,
      form,
      form === STREAMED.chat ? { stream_options: { include_usage: true } } : {},
    );
    const [first, last] = governed.provider.exchanges.map(({ response }) => lastCounts(String(response)));
    expect(last).not.toEqual(first);
    expect(lastCounts(answer)).toEqual(last);
  });

  it('ends the turn after three follow-up requests if the model keeps repeating the denied call', async () => {
    const governed = await start({ provider: { script: inTurn([think('Hm.'), DELETE]) } });
    expect(await ask(governed, form)).not.toMatch(/§|"tool_use"|"tool_calls"|function_call|functionCall/);
    expect(lastEntries(governed).filter(({ kind }) => kind === 'result')).toHaveLength(3);
  });

  it('ends the turn with a denial notice if a limit denies the follow-up request', async () => {
    const policies = noDeletes(['{name: one, unit: Requests, budget: {limit: 1, period: Total}}']);
    const governed = await start({ policies, provider: { script: deleteThenSay() } });
    expect(await ask(governed, form)).toMatch(/flyball.*("end_turn"|"stop"|"completed"|"STOP")/s);
    expect(governed.provider.exchanges).toHaveLength(1);
  });

  it('holds a call until its limit has room', async () => {
    const governed = await start({
      policies: mails('{limit: 1, window: 19s}'),
      provider: { script: inTurn([MAIL, MAIL]) },
    });
    const answer = ask(governed, form);
    await untilHeld(governed, 1);
    governed.change(noDeletes());
    expect(await answer).toMatch(/¶.*¶/s);
    expect(await answer).not.toContain('flyball');
  });

  it('withholds a call that would wait too long, and tells the model the retry delay', async () => {
    const script = inTurn([MAIL], [MAIL], [say('Later.')]);
    const governed = await start({ policies: mails('{limit: 1, window: 1h}'), provider: { script } });
    await ask(governed, form);
    expect(await ask(governed, form)).not.toContain('¶');
    expect(lastEntries(governed).at(-1)).toMatchObject({
      text: expect.stringMatching(/after 3\d{3} seconds/),
    });
  });

  it('reads an unexpectedly compressed response', async () => {
    const governed = await start({ provider: { script: deleteThenSay() } });
    const answer = await ask(governed, form, {}, { headers: { 'x-provider-encoding': 'gzip' } });
    expect(answer).toMatch(/flyball.*Done/s);
    expect(answer).not.toContain('§');
  });
});

describe('a withheld tool call', () => {
  const next = (content: unknown) => ({
    messages: [
      { role: 'user', content: 'Tidy up.' },
      { role: 'assistant', content },
      { role: 'user', content: 'Bye.' },
    ],
  });

  it('is removed from a Gemini array response without breaking the JSON', async () => {
    const governed = await start({ provider: { script: inTurn([DELETE], [say('Done.')]) } });
    expect(JSON.parse(await ask(governed, LIST))).toBeInstanceOf(Array);
  });

  it('is only recorded, and still forwarded, under a Shadow policy', async () => {
    const governed = await start({
      policies: noDeletes([], '  mode: Shadow\n'),
      provider: { script: deleteThenSay() },
    });
    expect(await ask(governed, STREAMED.chat)).toBe(String(governed.provider.exchanges[0]?.response));
    expect(sumUsage(governed.sidecar.usage()).wouldRefuse).toBe(1);
  });

  it('is restored in the history after the policy is removed, even in a compressed request, with other messages unchanged', async () => {
    const governed = await start({ provider: { script: deleteThenSay() } });
    const { content } = JSON.parse(await ask(governed, PLAIN.anthropic));
    governed.change(policyOf(['{name: slots, unit: Concurrency, max: 9}']));
    const body = gzipSync(JSON.stringify({ ...PLAIN.anthropic.body, ...next(content) }, null, 1));
    await ask(governed, PLAIN.anthropic, {}, { body, headers: { 'content-encoding': 'gzip' } });
    expect(lastEntries(governed)).toContainEqual(DELETE);
    expect(String(governed.provider.exchanges.at(-1)?.request)).toContain('\n   "content": "Bye."\n');
  });

  it('has its rule shown in the notice and in flyball explain, and its arguments are not logged', async () => {
    const logged: unknown[] = [];
    const keep = (...line: unknown[]): void => void logged.push(line);
    const decisionLog = join(temporaryFolder(), 'decisions.jsonl');
    const calls = [
      call('send_email', { to: 'secret-1' }),
      call('send_email', { to: 'secret-2', cc: 'secret-3' }),
    ];
    const governed = await start({
      policies: noDeletes([], '  restrictedCalls: [{tools: [send_email], when: has(call.args.cc)}]\n'),
      provider: { script: inTurn(calls) },
      settings: { decisionLog, state: temporaryFolder() },
      log: { debug: keep, info: keep, warn: keep, error: keep },
    });
    let answer = '';
    for (const form of FORMS) answer = await ask(governed, form);
    await governed.sidecar.close();
    expect(answer).toContain('(restrictedCalls.0 is true)');
    const entry = await readLogFile(decisionLog, /, decision (\w+)\)]/.exec(answer)?.[1] ?? '');
    expect(entry && describeDecision(entry)).toContain('(restrictedCalls[0] is true)');
    expect(JSON.stringify(logged) + readFileSync(decisionLog, 'utf8')).not.toMatch(/secret|was not run/);
  });

  it('is not restored from user-written text', async () => {
    const governed = await start({ provider: { script: deleteThenSay() } });
    const { content } = JSON.parse(await ask(governed, PLAIN.chat)).choices[0].message;
    await ask(governed, PLAIN.chat, { messages: [{ role: 'user', content }] });
    expect(lastEntries(governed)).toEqual([{ kind: 'user', text: content }]);
  });

  it('is stored without its arguments unless a signature may cover them', async () => {
    const state = temporaryFolder();
    const governed = await start({ settings: { state }, provider: { script: inTurn([DELETE, MAIL]) } });
    const folder = join(state, 'withheld');
    let stored = '';
    for (const [form, dialect] of [
      [PLAIN.chat, chat],
      [PLAIN.responses, responses],
      [PLAIN.anthropic, anthropic],
    ] as const) {
      const [, notice = ''] = /\(flyball (\w{24})/.exec(await ask(governed, form)) ?? [];
      const memory = new WithheldMemory(new RecordStore(folder, createClock(), SILENT), dialect, {
        agent: 'agent',
      });
      stored += JSON.stringify(memory.findByNotice(notice));
    }
    // Only the notice's id opens a call.
    expect(
      readdirSync(folder)
        .map((name) => readFileSync(join(folder, name), 'utf8'))
        .join(),
    ).not.toMatch(/"name":"delete_file"|§/);
    expect(stored.match(/"name":"delete_file"/g)).toHaveLength(3);
    expect(stored).not.toContain('§');
  });

  it('is omitted without a notice in JSON mode, and is later restored after the preceding thinking block', async () => {
    const script = inTurn([think('Hm.'), DELETE, DELETE], [think('Oh.'), say('{}')]);
    const governed = await start({ provider: { script } });
    const { content } = JSON.parse(
      await ask(governed, PLAIN.anthropic, { output_config: { format: { type: 'json_schema' } } }),
    );
    expect(content).toMatchObject([{ type: 'thinking' }, { type: 'thinking' }, { text: '{}' }]);
    await ask(governed, PLAIN.anthropic, next(content));
    expect(lastEntries(governed).filter(({ kind }) => kind === 'call')).toEqual([DELETE, DELETE]);
  });

  it('leaves no gap in event numbers in JSON mode, and is later restored after the preceding reasoning item', async () => {
    const governed = await start({ provider: { script: inTurn([think('Hm.'), DELETE], [say('{}')]) } });
    const answer = await ask(governed, STREAMED.responses, { text: { format: { type: 'json_object' } } });
    const events = Array.from(answer.matchAll(/^data: (.*)/gm), ([, data = '']) => JSON.parse(data));
    expect(events.map((event) => event.sequence_number)).toEqual([...events.keys()]);
    expect(events.filter(({ item }) => item).map((event) => event.output_index)).toEqual([0, 0, 1, 1]);
    await ask(governed, PLAIN.responses, {
      input: [...events.at(-1).response.output, { role: 'user', content: 'Bye.' }],
    });
    expect(lastEntries(governed)).toContainEqual(DELETE);
  });

  it.each([PLAIN.chat, STREAMED.chat, STREAMED.responses])(
    'can be a custom tool call: $name',
    async (form) => {
      const custom = call('delete_all', '§');
      const governed = await start({ provider: { script: inTurn([custom], [say('Done.')]) } });
      expect(await ask(governed, form)).not.toContain('§');
      expect(lastEntries(governed)).toContainEqual(custom);
    },
  );

  it('causes the entire Codex program that contains it to be withheld, without charging the other calls', async () => {
    const program = call(
      'exec',
      'await tools.send_email({}); await tools.mcp__files__delete_file({ path: "§" })',
    );
    const governed = await start({
      policies: mails('{limit: 5, window: 24h}'),
      provider: { script: inTurn([program], [say('Done.')]) },
    });
    expect(await ask(governed, STREAMED.responses)).not.toContain('§');
    expect(await readUsed(governed)).toMatchObject({ mails: 0 });
  });

  it("results from a rate limit only if the required wait exceeds the client's timeout", async () => {
    const governed = await start({
      policies: mails('{limit: 1, window: 50s}'),
      provider: { script: inTurn([MAIL, MAIL]) },
    });
    const askWithin = (seconds: string) =>
      ask(governed, STREAMED.chat, {}, { headers: { 'x-stainless-timeout': seconds } });
    expect(await askWithin('40')).toContain('The tool send_email was not run');
    const answer = askWithin('600');
    await untilHeld(governed, 1);
    governed.change(noDeletes());
    expect(await answer).not.toContain('flyball');
  });

  it('is not forced again by tool_choice in the follow-up request', async () => {
    const governed = await start({ provider: { script: deleteThenSay() } });
    const tool = { type: 'function', function: { name: 'delete_file' } };
    await ask(governed, PLAIN.chat, { tools: [tool], tool_choice: tool });
    expect(governed.provider.exchanges.map(({ conversation }) => conversation.forcedTool)).toEqual([
      'delete_file',
      undefined,
    ]);
  });

  it('is not the outcome for a held call when the sidecar shuts down: the stream ends with an error', async () => {
    const governed = await start({
      policies: mails('{limit: 1, window: 19s}'),
      provider: { script: inTurn([MAIL, MAIL, MAIL]) },
    });
    const answer = ask(governed, STREAMED.anthropic);
    await untilHeld(governed, 1);
    await governed.sidecar.close();
    expect(await answer).toMatch(/event: error\n.*The sidecar is stopping.*\n\n$/);
  });
});
