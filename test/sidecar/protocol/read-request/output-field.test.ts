// Lowering the output cap changes or adds one value, and preserves every other byte of the body.

import { describe, expect, it } from 'vitest';
import { messages } from '../../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { generate } from '../../../../sidecar/protocol/gemini/generate/endpoint.ts';
import { applySplices } from '../../../../sidecar/protocol/json/body-splice.ts';
import { chat } from '../../../../sidecar/protocol/openai/chat/endpoint.ts';
import { responses } from '../../../../sidecar/protocol/openai/responses/endpoint.ts';
import type { ParsedRequest, RequestFacts } from '../../../../sidecar/protocol/protocol.ts';

const parseChat = chat.parseRequest;
const parseResponses = responses.parseRequest;
const parseMessages = messages.parseRequest;
const parseGemini = generate('gemini-2.5-flash', false).parseRequest;

function factsOf(parsed: ParsedRequest): RequestFacts {
  if (parsed.kind === 'invalid') throw new Error(parsed.problem);
  return parsed.facts;
}

function withCap(parse: (body: Buffer) => ParsedRequest, body: string, tokens = 77): string {
  const { output, usageSplice } = factsOf(parse(Buffer.from(body)));
  const splices = [...(output?.toSplices(tokens) ?? []), ...(usageSplice === undefined ? [] : [usageSplice])];
  return applySplices(Buffer.from(body), splices).toString();
}

describe('a lowered output cap', () => {
  it.each([
    ['{"max_tokens":4000,"model":"m"}', '{"max_tokens":77,"model":"m"}'],
    ['{"model":"m", "max_tokens" : "4000" }', '{"model":"m", "max_tokens" : 77 }'],
    ['{"model":"m","max_tokens":-1}', '{"model":"m","max_tokens":77}'],
    ['{"model":"m","max_tokens":null,"x":"é"}', '{"model":"m","max_tokens":77,"x":"é"}'],
    [
      '{"max_tokens":1,"model":"m","max_completion_tokens":4000}',
      '{"max_tokens":1,"model":"m","max_completion_tokens":77}',
    ],
    ['{"model":"gpt-5","max_tokens":null}', '{"model":"gpt-5","max_tokens":null,"max_completion_tokens":77}'],
    [
      '{"model":"gpt-5","max_tokens":null,"max_completion_tokens":null}',
      '{"model":"gpt-5","max_tokens":null,"max_completion_tokens":77}',
    ],
    [
      '{"model":"ft:o4-mini:a","max_completion_tokens":99,"max_tokens":null}',
      '{"model":"ft:o4-mini:a","max_completion_tokens":77,"max_tokens":null}',
    ],
    ['{"model":"llama-4","messages":[]} ', '{"model":"llama-4","messages":[],"max_tokens":77} '],
    ['{"model":"gpt-oss-20b"}', '{"model":"gpt-oss-20b","max_tokens":77}'],
    ['{"model":"gpt-5"}', '{"model":"gpt-5","max_completion_tokens":77}'],
    ['{"model":"o4-mini"}', '{"model":"o4-mini","max_completion_tokens":77}'],
    [
      '{"model":"gpt-3.5-turbo-instruct","prompt":"a"}',
      '{"model":"gpt-3.5-turbo-instruct","prompt":"a","max_tokens":77}',
    ],
  ])('is set in a chat or completion request: %s', (body, sent) => {
    expect(withCap(parseChat, body)).toBe(sent);
  });

  it.each([
    ['{"contents":[]}', '{"contents":[],"generationConfig":{"maxOutputTokens":77}}'],
    ['{"generationConfig":{ }}', '{"generationConfig":{"maxOutputTokens":77 }}'],
    ['{"generationConfig":{"topK":1}}', '{"generationConfig":{"maxOutputTokens":77,"topK":1}}'],
    ['{"generation_config":{"max_output_tokens":99}}', '{"generation_config":{"max_output_tokens":77}}'],
  ])('is set in a generateContent request: %s', (body, sent) => {
    expect(withCap(parseGemini, body)).toBe(sent);
  });

  it('stays above the generateContent thinking budget', () => {
    const body = '{"generationConfig":{"thinkingConfig":{"thinkingBudget":512},"candidateCount":2}}';
    const { output } = factsOf(parseGemini(Buffer.from(body)));
    expect([output?.least, output?.answers]).toEqual([513, 2]);
  });

  it('can be combined with include_usage', () => {
    const sent = withCap(parseChat, '{"model":"gpt-5","stream":true}');
    expect(JSON.parse(sent)).toEqual({
      model: 'gpt-5',
      stream: true,
      max_completion_tokens: 77,
      stream_options: { include_usage: true },
    });
  });

  it('is set in Responses and Messages requests', () => {
    expect(withCap(parseResponses, '{"model":"m"}')).toBe('{"model":"m","max_output_tokens":77}');
    expect(withCap(parseResponses, '{"max_output_tokens":99,"model":"m"}')).toBe(
      '{"max_output_tokens":77,"model":"m"}',
    );
    expect(withCap(parseMessages, '{"model":"m","max_tokens":32000}')).toBe('{"model":"m","max_tokens":77}');
  });
});

describe('the minimum cap', () => {
  it.each([
    [parseChat, '{"model":"m"}', 1],
    [parseResponses, '{"model":"m"}', 16],
    [parseMessages, '{"model":"m"}', 1],
    [parseMessages, '{"model":"m","thinking":{"type":"enabled","budget_tokens":2048}}', 2_049],
    [parseMessages, '{"model":"m","thinking":{"type":"adaptive"}}', 1],
  ])('is the lowest that the provider accepts: %#', (parse, body, least) => {
    expect(factsOf(parse(Buffer.from(body))).output?.least).toBe(least);
  });
});

describe('provider-side work that the output cap does not limit', () => {
  it.each([
    [
      parseMessages,
      '{"tools":[{"name":"a"},{"type":"custom","name":"b"},{"type":"bash_20250124","name":"bash"}]}',
      false,
    ],
    [parseMessages, '{"tools":[{"name":"a"},{"type":"web_search_20250305","name":"web_search"}]}', true],
    [parseMessages, '{"mcp_servers":[]}', false],
    [parseMessages, '{"context_management":{"edits":[{"type":"clear_tool_uses_20250919"}]}}', false],
    [parseMessages, '{"context_management":{"edits":[{"type":"compact_20260112"}]}}', true],
    [parseMessages, '{"mcp_servers":[ {"url":"https://example.com"}]}', true],
    [parseResponses, '{"tools":[{"type":"function","name":"a"}]}', false],
    [parseResponses, '{"tools":[{"type":"code_interpreter"}]}', true],
    [parseChat, '{"web_search_options":null}', false],
    [parseChat, '{"web_search_options":{}}', true],
  ])('is detected when present: case %# %s', (parse, body, isUnbounded) => {
    expect(factsOf(parse(Buffer.from(body))).calls[0]?.isUnbounded).toBe(isUnbounded);
  });
});
