// Tests what must be preserved when tools are hidden, calls are restored, or a follow-up request is sent.

import { describe, expect, it } from 'vitest';
import { tools as anthropic } from '../../../../sidecar/protocol/anthropic/messages/tools/dialect.ts';
import { tools as bedrock } from '../../../../sidecar/protocol/bedrock/converse/tools/dialect.ts';
import { tools as gemini } from '../../../../sidecar/protocol/gemini/generate/tools/dialect.ts';
import type { JsonObject } from '../../../../sidecar/protocol/json/json.ts';
import { tools as chat } from '../../../../sidecar/protocol/openai/chat/tools/dialect.ts';
import { RequestDocument } from '../../../../sidecar/protocol/tool-calls/request-document.ts';
import type { ToolDialect } from '../../../../sidecar/protocol/tool-calls/tool-dialect.ts';

const MARK = { cache_control: { type: 'ephemeral' } };
const POINT = { cachePoint: { type: 'default' } };
const NOTICE = `[The tool delete was not run. (flyball ${'0'.repeat(24)})]`;
/** JSON whose members `JSON.parse` and `JSON.stringify` would change. It replaces the string EXACT in a request. */
const EXACT = '{"b":1.0,"2":9007199254740993,"1":1e400}';

function edit(given: object, change: (request: RequestDocument) => void) {
  const request = new RequestDocument(Buffer.from(JSON.stringify(given).replaceAll('"EXACT"', EXACT)));
  change(request);
  return JSON.parse(String(request.toBytes()).replaceAll(EXACT, '"EXACT"'));
}

function hide(dialect: ToolDialect, given: object) {
  return edit(given, (request) => dialect.filterOffers(request, ({ names }) => names[0] !== 'delete'));
}

function restore(dialect: ToolDialect, given: object, part: JsonObject, partsAfter?: number) {
  const call = { part, result: { result: 1 }, callsBefore: 0, partsAfter };
  return edit(given, (request) =>
    dialect.restore(request, {
      findByNotice: () => call,
      findAfterThinking: () => [],
      hasUnmarked: false,
      messages: [],
    }),
  );
}

describe('hiding a tool', () => {
  it('moves its cache marker to the last preceding tool that is not deferred', () => {
    const [read, deferred] = [
      { name: 'read', input_schema: 'EXACT' },
      { name: 'later', defer_loading: true },
    ];
    expect(hide(anthropic, { tools: [read, deferred, { name: 'delete', ...MARK }] }).tools).toEqual([
      { ...read, ...MARK },
      deferred,
    ]);
    const tools = [{ function: { name: 'read' } }, { function: { name: 'delete' }, ...MARK }];
    expect(hide(chat, { tools }).tools).toEqual([{ ...tools[0], ...MARK }]);
  });

  it('does not leave only deferred tools', () => {
    expect(
      hide(anthropic, { tools: [{ name: 'delete' }, { name: 'read', defer_loading: true }] }).tools,
    ).toEqual([{ name: 'read' }]);
  });

  it('leaves no reference to the tool and no empty content', () => {
    const [read, gone] = ['read', 'delete'].map((tool_name) => ({ type: 'tool_reference', tool_name }));
    const call = { type: 'tool_use', input: { content: [gone] } };
    const toMessages = (found: unknown[], alone: object, added: object) => [
      {
        role: 'assistant',
        content: [{ type: 'tool_search_tool_result', content: { tool_references: found } }, call],
      },
      { role: 'user', content: [found, [alone]].map((content) => ({ type: 'tool_result', content })) },
      { role: 'system', content: [added] },
    ];
    const added = { type: 'tool_addition', tool: { type: 'tool_reference', name: 'delete' } };
    const messages = toMessages([read, gone], { ...gone, ...MARK }, added);
    const text = { type: 'text', text: 'No such tool is available.' };
    expect(hide(anthropic, { tools: [{ name: 'read' }, { name: 'delete' }], messages }).messages).toEqual(
      toMessages([read], { ...text, ...MARK }, text),
    );
  });

  it('leaves no reference and no orphaned cache point in a Bedrock request', () => {
    const [read, gone] = ['read', 'delete'].map((name) => ({ toolSpec: { name, inputSchema: 'EXACT' } }));
    const content = [{ text: 'More.' }, { toolAddition: { tool: { name: 'delete' } } }];
    expect(
      hide(bedrock, {
        toolConfig: { tools: [gone, POINT, read, POINT, gone, POINT] },
        messages: [{ content }],
      }),
    ).toEqual({
      toolConfig: { tools: [read, POINT] },
      messages: [{ content: [content[0]] }],
    });
  });

  it("preserves the rest of Gemini's calling config, unless no function is left", () => {
    const toRequest = (names: string[]) => ({
      tools: [
        { functionDeclarations: names.map((name) => ({ name, parameters: 'EXACT' })) },
        { googleSearch: {} },
      ],
      toolConfig: {
        functionCallingConfig: {
          mode: 'VALIDATED',
          allowedFunctionNames: names,
          streamFunctionCallArguments: true,
        },
      },
    });
    expect(hide(gemini, toRequest(['read', 'delete']))).toEqual(toRequest(['read']));
    expect(hide(gemini, toRequest(['delete']))).toEqual({ tools: [{ googleSearch: {} }], toolConfig: {} });
  });
});

describe('restoring a withheld tool call', () => {
  const call = { type: 'tool_use', id: 'a' };
  const restoreBlocks = (content: object[]) =>
    restore(anthropic, { messages: [{ role: 'assistant', content }] }, call).messages[0].content;

  it('moves the cache marker from the notice text to the call, and leaves other calls unchanged', () => {
    const other = { type: 'tool_use', input: 'EXACT' };
    const text = { type: 'text', text: 'So.', citations: [1] };
    expect(restoreBlocks([{ ...text, text: `So.${NOTICE}`, ...MARK }, other])).toEqual([
      text,
      { ...call, ...MARK },
      other,
    ]);
  });

  it('splits the surrounding text block without duplicating its fields', () => {
    const fields = { type: 'text', citations: [1], ...MARK };
    expect(restoreBlocks([{ ...fields, text: `a${NOTICE}b` }])).toEqual([
      { type: 'text', text: 'a' },
      call,
      { ...fields, text: 'b' },
    ]);
  });

  it('copies all thinking into each response when a legacy record has no thinkingLengths', () => {
    const message = { role: 'assistant', reasoning_content: 'ab' };
    const part = { id: 'a', function: { name: 'delete' } };
    expect(restore(chat, { messages: [{ ...message, content: `${NOTICE}So.` }] }, part, 0).messages).toEqual([
      { ...message, content: null, tool_calls: [part] },
      { result: 1 },
      { ...message, content: 'So.' },
    ]);
  });

  it('keeps a following cache point in the same message as the call', () => {
    const messages = [{ role: 'assistant', content: [{ text: NOTICE }, POINT] }];
    expect(restore(bedrock, { toolConfig: {}, messages }, { toolUse: {} }, 0).messages).toEqual([
      { role: 'assistant', content: [{ toolUse: {} }, POINT] },
      { role: 'user', content: [{ result: 1 }] },
    ]);
  });
});

it("the follow-up request includes all of Bedrock's redacted reasoning and citations", () => {
  const reader = bedrock.createReader();
  const deltas = [
    [0, { reasoningContent: { redactedContent: btoa('a') } }],
    [0, { reasoningContent: { redactedContent: btoa('b') } }],
    [1, { text: 'So.' }],
    [1, { citation: { title: 'A' } }],
  ];
  for (const [contentBlockIndex, delta] of deltas)
    reader.read({ contentBlockDelta: { contentBlockIndex, delta } });
  expect(edit({}, (request) => bedrock.toFollowUp(request, reader.response, [])).messages[0].content).toEqual(
    [
      { reasoningContent: { redactedContent: btoa('ab') } },
      { citationsContent: { content: [{ text: 'So.' }], citations: [{ title: 'A' }] } },
    ],
  );
});
