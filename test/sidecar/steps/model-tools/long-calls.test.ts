// What the agent receives while a model is still writing a tool call.

import OpenAI from 'openai';
import { describe, expect, it } from 'vitest';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { STREAM_HEAD } from '../../front-ends/http/scripted-upstream.ts';
import { type Form, noDeletes, post, STREAMED } from './forms.ts';
import { onlyOne, startWith } from './tool-kinds.ts';

useVirtualTime();

const NO_DELETES = 'restrictedTools: [delete_*]';

function toChunks(...events: readonly object[]): string {
  const text = events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join('');
  return `${Buffer.byteLength(text).toString(16)}\r\n${text}\r\n`;
}
const END = '0\r\n\r\n';

const toChat = (delta: object, finish_reason: string | null = null) => ({
  id: 'chatcmpl-1',
  object: 'chat.completion.chunk',
  choices: [{ index: 0, delta, finish_reason }],
});
const toPiece = (index: number, text: string, name?: string) => ({
  tool_calls: [
    { index, ...(name && { id: `call_${index}`, type: 'function' }), function: { name, arguments: text } },
  ],
});
const FINISH = toChat({}, 'tool_calls');

/** The start of a call in each API. § is the first of its arguments. */
const STARTS: [Form, (name: string) => object[]][] = [
  [STREAMED.chat, (name) => [toChat(toPiece(0, '{"text":"§', name))]],
  [
    STREAMED.anthropic,
    (name) => [
      {
        type: 'content_block_start',
        index: 0,
        content_block: { type: 'tool_use', id: 'a', name, input: {} },
      },
      {
        type: 'content_block_delta',
        index: 0,
        delta: { type: 'input_json_delta', partial_json: '{"text":"§' },
      },
    ],
  ],
  [
    STREAMED.responses,
    (name) => [
      { type: 'response.output_item.added', output_index: 0, item: { type: 'function_call', id: 'a', name } },
      { type: 'response.function_call_arguments.delta', output_index: 0, item_id: 'a', delta: '{"text":"§' },
    ],
  ],
];

describe.each(STARTS)('the start of a call: $name', (form, toStart) => {
  async function isStreamed(name: string, fields: string[], limit?: string): Promise<boolean> {
    const governed = await startWith(fields, limit);
    const responding = post(governed, form);
    const call = await governed.upstream.next();
    await call.write(STREAM_HEAD + toChunks(...toStart(name)));
    // The first bytes are either the call, or the keep-alive that is sent while it is buffered.
    const first = await (await responding).body?.getReader().read();
    call.socket.destroy();
    return Buffer.from(first?.value ?? '').includes('§');
  }

  it.each([
    NO_DELETES,
    'allowedTools: [write_file]',
    'requireApproval: [{tools: ["action:Push"]}]',
    'restrictedTools: [write_file]\n  mode: Shadow',
  ])('reaches the agent at once if no rule can match the tool: %s', async (rule) => {
    expect(await isStreamed('write_file', [rule])).toBe(true);
  });

  it.each<[string, string, string?]>([
    ['delete_file', NO_DELETES],
    ['write_file', 'allowedTools: [read_file]'],
    ['write_file', `restrictedCalls: [{tools: [write_file], when: 'has(call.args.force)'}]`],
    ['write_file', 'restrictedActions: [ChangeAccess]'],
    ['write_file', 'stops: [{tool: write_file}]'],
    ['write_file', NO_DELETES, onlyOne('write_file')],
    ['bash', 'requireApproval: [{tools: ["action:Push"]}]'],
    ['tool_call', NO_DELETES],
  ])('is buffered if a rule can match %s: %s %s', async (name, rule, limit) => {
    expect(await isStreamed(name, [rule], limit)).toBe(false);
  });
});

describe("OpenAI's SDK", () => {
  /** Starts a stream whose first event begins a call of this tool. */
  async function begin(name: string) {
    const governed = await startWith([
      NO_DELETES,
      `restrictedCalls: [{tools: [pay], when: 'call.args.text == ""'}]`,
    ]);
    const client = new OpenAI({ baseURL: governed.openaiBaseUrl, apiKey: 'key', maxRetries: 0 });
    const stream = client.chat.completions.stream({ model: 'gpt-4o', messages: [] });
    const deltas: object[] = [];
    stream.on('chunk', ({ choices }) => deltas.push(choices[0]?.delta ?? {}));
    const message = stream.finalMessage();
    const call = await governed.upstream.next();
    await call.write(
      STREAM_HEAD + toChunks(toChat({ role: 'assistant', ...toPiece(0, '{"text":"a', name) })),
    );
    return { governed, call, stream, deltas, message };
  }

  it('assembles a streamed call whole, although a later call of the response is withheld', async () => {
    const { call, stream, message } = await begin('write_file');
    await stream.emitted('chunk');
    const later = [toPiece(1, '{}', 'delete_file'), toPiece(0, 'b"}'), toPiece(2, '{}', 'read_file')];
    await call.write(toChunks(...later.map((each) => toChat(each)), FINISH) + END);
    expect(await message).toMatchObject({
      content: expect.stringContaining('delete_file was not run'),
      tool_calls: [
        { id: 'call_0', function: { name: 'write_file', arguments: '{"text":"ab"}' } },
        { id: 'call_2', function: { name: 'read_file', arguments: '{}' } },
      ],
    });
  });

  it('gets the denial in place of the end of a streamed call that a new rule denies', async () => {
    const { governed, call, stream, deltas, message } = await begin('write_file');
    await stream.emitted('chunk');
    governed.change(noDeletes().replace('delete_*', 'write_*'));
    await idle();
    await call.write(toChunks(toChat(toPiece(0, '§"}')), FINISH) + END);
    await expect(message).rejects.toThrow('does not allow this tool');
    expect(JSON.stringify(deltas)).not.toContain('§');
  });

  it('gets chunks while a call is buffered, and the role only in the first', async () => {
    const { call, stream, deltas, message } = await begin('pay');
    while (deltas.length < 2) await stream.emitted('chunk');
    await call.write(toChunks(toChat(toPiece(0, '"}')), FINISH) + END);
    expect(await message).toMatchObject({
      role: 'assistant',
      tool_calls: [{ function: { arguments: '{"text":"a"}' } }],
    });
    expect(deltas.slice(0, 2)).toEqual([{ role: 'assistant' }, {}]);
    expect(deltas.filter((delta) => 'role' in delta)).toHaveLength(1);
  });
});
