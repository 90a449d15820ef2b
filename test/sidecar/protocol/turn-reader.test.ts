import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { turns as anthropic } from '../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { turns as gemini } from '../../../sidecar/protocol/gemini/generate/endpoint.ts';
import { turns as chat } from '../../../sidecar/protocol/openai/chat/turns.ts';
import { turns as responses } from '../../../sidecar/protocol/openai/responses/endpoint.ts';
import { historyOf, POLL, type Step } from '../steps/runaways/loops.ts';
import { withLastNote } from './last-note.ts';
import { readTurn } from './turn-of.ts';

const DIALECTS = { anthropic, chat, responses, gemini };
const toBody = (request: object): Buffer => Buffer.from(JSON.stringify(request, null, 1));

describe.each(['anthropic', 'chat', 'responses', 'gemini'] as const)(
  'reading a conversation history (%s)',
  (api) => {
    const read = (steps: readonly Step[], task?: string) =>
      readTurn(toBody(historyOf(api, steps, task)), DIALECTS[api]);

    it('yields its last result, regardless of the call id', () => {
      expect(read([POLL])).toMatchObject({ length: 3, tool: 'process_log', news: [{ failure: 0 }] });
      expect(read([{ args: {}, result: 'other' }, POLL])?.news).toEqual(read([POLL])?.news);
      expect(read([])?.news).toEqual([]);
    });

    it('distinguishes histories that differ in arguments, results, failures or the initial task', () => {
      const [news] = read([POLL])?.news ?? [];
      expect(read([{ ...POLL, args: { pid: 8 } }])?.news[0]?.same).not.toBe(news?.same);
      expect(read([{ ...POLL, result: 'done' }])?.news[0]?.same).not.toBe(news?.same);
      expect(read([{ ...POLL, result: 'Error: no', isFailure: true }])?.news[0]?.failure).toBeGreaterThan(0);
      expect(read([{ ...POLL, result: 'fatal: no' }])?.news[0]?.failure).toBeGreaterThan(0);
      expect(read([POLL])?.opening).toBe(read([])?.opening);
      expect(read([], 'Another task.')?.opening).not.toBe(read([])?.opening);
    });

    it("fingerprints a user message with the model's preceding text, using only the code block if that text has one", () => {
      const reply = (said: string) => {
        const [[field = '', [task] = []] = []] = Object.entries(historyOf(api, [], 'yes'));
        const answer =
          api === 'gemini'
            ? { role: 'model', parts: [{ text: said }] }
            : { role: 'assistant', content: said };
        return readTurn(toBody({ [field]: [task, answer, task] }), DIALECTS[api])?.news[0]?.same;
      };
      expect(reply('Is it red?')).not.toBe(reply('Is it big?'));
      expect(reply('I look.\n```\nls\n```')).toBe(reply('Once more.\n```\nls\n```'));
    });

    it('appends a note and preserves earlier content', () => {
      const [items = []] = Object.values(historyOf(api, [POLL]));
      const text = '[Flyball] a "note"';
      const last = {
        anthropic: [items[2], { role: 'user', content: text }],
        chat: [{ ...items[2], content: `${POLL.result}\n\n${text}` }],
        responses: [{ ...items[2], output: `${POLL.result}\n\n${text}` }],
        gemini: [items[2], { role: 'user', parts: [{ text }] }],
      };
      const noted = JSON.parse(String(withLastNote(read([POLL]), 'a "note"')));
      expect(Object.values(noted)).toEqual([[...items.slice(0, 2), ...last[api]]]);
    });

    it('yields nothing if its last item cannot be parsed', () => {
      const body = Buffer.from(JSON.stringify(historyOf(api, [POLL])).replace(POLL.result, '\\x'));
      expect(readTurn(body, DIALECTS[api])?.news).toEqual([]);
    });

    it('handles a history of any shape', async () => {
      const keys = fc.constantFrom(
        'role',
        'type',
        'content',
        'parts',
        'output',
        'tool_calls',
        'function',
        'functionCall',
        'functionResponse',
      );
      const words = fc.constantFrom(
        'assistant',
        'model',
        'user',
        'tool',
        'tool_use',
        'tool_result',
        'x_call',
        'x_output',
        null,
        1,
      );
      const items = fc.array(fc.anything({ key: keys, values: [words], maxDepth: 3 }));
      const [field = ''] = Object.keys(historyOf(api, []));
      await fc.assert(
        fc.property(
          items,
          (list) => void withLastNote(readTurn(toBody({ [field]: list }), DIALECTS[api]), 'x'),
        ),
      );
    });
  },
);

it("a prompt cache marker does not change a conversation's identity", () => {
  const opening = (content: unknown) =>
    readTurn(toBody({ messages: [{ role: 'user', content }] }), anthropic)?.opening;
  expect(opening([{ type: 'text', text: 'Go.', cache_control: { type: 'ephemeral' } }])).toBe(opening('Go.'));
});

it('a plain string input counts as the first message', () => {
  const opening = (input: unknown) => readTurn(toBody({ input }), responses)?.opening;
  expect(opening('Go.')).toBe(opening([{ role: 'user', content: 'Go.' }]));
  expect(opening('Go.')).not.toBe(opening('Stay.'));
});

it("repeat detection ignores the numbers in a reminder after a tool result, and the model's preceding text", () => {
  const newsOf = (text: string, tokens: number) => {
    const messages = [
      { role: 'assistant', content: text, tool_calls: [{ id: 'c', function: { name: 'look' } }] },
      { role: 'tool', tool_call_id: 'c', content: 'nothing' },
      { role: 'user', content: `<reminder>${tokens} tokens used</reminder>` },
    ];
    return readTurn(toBody({ messages }), chat)?.news;
  };
  expect(newsOf('I look.', 900)).toHaveLength(2);
  expect(newsOf('I look.', 900)).toEqual(newsOf('Once more.', 1_000));
});

it('repeat detection ignores the ids in the notice that replaces a withheld tool call', () => {
  const newsOf = (tool: string, digit: string) => {
    const ids = `flyball ${digit.repeat(24)}, decision ${digit.repeat(26)}`;
    const messages = [
      { role: 'assistant', content: `[The tool ${tool} was not run: It is restricted. (${ids})]` },
      { role: 'user', content: 'Go on.' },
    ];
    return readTurn(toBody({ messages }), chat)?.news;
  };
  expect(newsOf('rm', '1')).toEqual(newsOf('rm', '2'));
  expect(newsOf('rm', '1')).not.toEqual(newsOf('mail', '1'));
});

it('messages with the same long template are distinguished by their variable parts', () => {
  const shape = (question: string) => {
    const content = `${'Rules. '.repeat(200)}${question}${' Be brief.'.repeat(200)}`;
    const messages = [
      { role: 'assistant', content: 'Yes?' },
      { role: 'user', content },
    ];
    return readTurn(toBody({ messages }), chat)?.news[0]?.same;
  };
  expect(shape('Why?')).not.toBe(shape('How?'));
});

it.each([
  ['anthropic', { role: 'assistant', content: 'The' }],
  ['anthropic', { role: 'assistant', content: [] }],
  ['chat', { role: 'assistant', content: null }],
  ['responses', { role: 'assistant', content: [] }],
  ['gemini', { role: 'model', parts: [] }],
] as const)('a history that ends with an assistant message has no new input (%s, %j)', (api, last) => {
  const [[field = '', items = []] = []] = Object.entries(historyOf(api, [POLL]));
  expect(readTurn(toBody({ [field]: [...items, last] }), DIALECTS[api])?.news).toEqual([]);
});

it('a result that is neither text nor a list is not replaced by a note', () => {
  const body = toBody({ messages: [{ role: 'assistant' }, { role: 'tool', content: { rows: 0 } }] });
  expect(withLastNote(readTurn(body, chat), 'x')).toBe(body);
});

it('ignores a tool result if the matching call is stored only at the provider', () => {
  const input = [{ type: 'function_call_output', call_id: 'c', output: 'ok' }];
  expect(readTurn(toBody({ previous_response_id: 'r', input }), responses)?.news).toEqual([]);
});
