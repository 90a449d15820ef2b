// Tests where a request can name models other than its primary model, in every API.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { findRequested } from '../../../../core/prices/model-names.ts';
import { messages } from '../../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { converse } from '../../../../sidecar/protocol/bedrock/converse/endpoint.ts';
import { invoke } from '../../../../sidecar/protocol/bedrock/invoke/endpoint.ts';
import { generate } from '../../../../sidecar/protocol/gemini/generate/endpoint.ts';
import { chat } from '../../../../sidecar/protocol/openai/chat/endpoint.ts';
import { images } from '../../../../sidecar/protocol/openai/images/endpoint.ts';
import { responses } from '../../../../sidecar/protocol/openai/responses/endpoint.ts';
import type { Endpoint } from '../../../../sidecar/protocol/protocol.ts';
import { modelsBeside } from '../../../../sidecar/protocol/read-request/other-models.ts';

const CLAUDE = 'anthropic.claude-haiku-4-5';
const APIS = {
  chat,
  responses,
  messages,
  images,
  converse: converse(CLAUDE, false),
  invoke: invoke(CLAUDE, false),
  generate: generate('a', false),
} satisfies Record<string, Pick<Endpoint, 'parseRequest'>>;

function othersIn(api: keyof typeof APIS, fields: object | string): string[] {
  const body = typeof fields === 'string' ? fields : JSON.stringify({ model: 'a', ...fields });
  const parsed = APIS[api].parseRequest(Buffer.from(body));
  if (parsed.kind === 'invalid') throw new Error(parsed.problem);
  return parsed.facts.calls
    .flatMap((call) => modelsBeside(call) ?? [])
    .map(({ model, role }) => `${role} ${model}`);
}

const ADVISOR = { type: 'advisor_20260301', name: 'advisor', model: 'b' };
const ADDITION = { type: 'tool_addition', tool: { type: 'tool_definition', definition: ADVISOR } };
const RANKER = { ragRetrievalConfig: { ranking: { llm_ranker: { modelName: 'b' } } } };
const UNKNOWN = 'fallback unreadable';
const UNKNOWN_HELPER = 'unreported-helper unreadable';

describe('the fallback and helper models of a request', () => {
  it.each<[keyof typeof APIS, object, string[]]>([
    ['chat', { models: ['a', 'b', 'b', 'c'] }, ['fallback b', 'fallback c']],
    ['responses', { models: ['b'] }, ['fallback b']],
    ['messages', { models: ['b'] }, ['fallback b']],
    ['chat', { fallbacks: ['b', { model: 'c' }] }, ['fallback b', 'fallback c']],
    ['chat', { providerOptions: { gateway: { models: ['b'] } } }, ['fallback b']],
    ['messages', { fallbacks: [{ model: 'b', max_tokens: 5 }] }, ['fallback b']],
    ['messages', { tools: [{ name: 'x' }, ADVISOR] }, ['helper b']],
    ['messages', { tools: [{ ...ADVISOR, type: 'advisor_20990101' }] }, ['helper b']],
    ['messages', { messages: [{ role: 'system', content: [ADDITION] }] }, ['helper b']],
    [
      'messages',
      { messages: [{ content: [{ type: 'compaction', tool_changes: [ADDITION] }] }] },
      ['helper b'],
    ],
    ['invoke', { fallbacks: [{ model: 'c' }], tools: [ADVISOR] }, ['fallback c', 'helper b']],
    [
      'converse',
      { additionalModelRequestFields: { fallbacks: [{ model: 'c' }], tools: [ADVISOR] } },
      ['fallback c', 'helper b'],
    ],
    ['responses', { tools: [{ type: 'image_generation' }] }, ['helper chatgpt-image-latest']],
    [
      'responses',
      { tools: [{ type: 'image_generation', model: 'b', svg: { model: 'c' } }] },
      ['helper b', 'unreported-helper c'],
    ],
    [
      'responses',
      { input: [{ type: 'additional_tools', tools: [{ type: 'image_generation', model: 'b' }] }] },
      ['helper b'],
    ],
    ['images', { svg: { model: 'b' } }, ['helper b']],
    [
      'chat',
      { tools: [{ type: 'openrouter:advisor', parameters: { model: 'b' } }] },
      ['unreported-helper b'],
    ],
    [
      'chat',
      { tools: [{ type: 'openrouter:subagent', parameters: { model: 'b' } }] },
      ['unreported-helper b'],
    ],
    [
      'chat',
      { tools: [{ type: 'openrouter:fusion', parameters: { analysis_models: ['b'] } }] },
      ['unreported-helper b', UNKNOWN_HELPER],
    ],
    ['generate', { generationConfig: { routingConfig: { manualMode: { modelName: 'b' } } } }, ['fallback b']],
    ['generate', { tools: [{ retrieval: { vertexRagStore: RANKER } }] }, ['unreported-helper b']],
  ])('are found in a %s request: %j', (api, fields, expected) => {
    expect(othersIn(api, fields)).toEqual(expected);
  });

  it.each<[keyof typeof APIS, object, string]>([
    ['messages', { fallbacks: 'default' }, UNKNOWN],
    ['chat', { model: 'openrouter/auto' }, UNKNOWN],
    ['chat', { model: 'openai/gpt-5@preset/mine' }, UNKNOWN],
    ['chat', { preset: 'mine' }, UNKNOWN],
    ['chat', { model: 'openrouter/fusion' }, UNKNOWN_HELPER],
    ['chat', { tools: [{ type: 'openrouter:advisor' }] }, UNKNOWN_HELPER],
    ['generate', { generation_config: { routing_config: { auto_mode: {} } } }, UNKNOWN],
    ['chat', { models: 'b' }, UNKNOWN],
    ['chat', { models: ['b\n'] }, UNKNOWN],
    ['chat', { models: ['b'.repeat(2_000)] }, UNKNOWN],
    ['chat', { fallbacks: [{ a: ['b'] }] }, UNKNOWN],
  ])(
    'include an unknown model if the provider chooses one or a name is unreadable (%s, case %#)',
    (api, fields, expected) => {
      expect(othersIn(api, fields)).toEqual([expected]);
    },
  );

  it.each<[keyof typeof APIS, object]>([
    ['chat', { models: null, fallbacks: [], providerOptions: { gateway: { order: ['b'] } } }],
    ['chat', { models: ['a'], tools: [{ type: 'openrouter:subagent' }] }],
    ['responses', { tools: [{ type: 'function', name: 'advisor_1', parameters: { model: 'b' } }] }],
    [
      'messages',
      {
        messages: [{ content: [{ type: 'tool_use', input: ADDITION }, { text: JSON.stringify(ADDITION) }] }],
      },
    ],
  ])('are empty for a %s request with %j', (api, fields) => {
    expect(othersIn(api, fields)).toEqual([]);
  });

  it('are found despite JSON escapes, and are unknown if a tool has duplicate model fields', () => {
    const escaped = JSON.stringify({ messages: [{ content: [ADDITION] }] }).replaceAll('_', '\\u005f');
    expect(othersIn('messages', escaped)).toEqual(['helper b']);
    const twice = '{"tools":[{"type":"advisor_20260301","model":"b","model":"c"}]}';
    expect(othersIn('messages', twice)).toContain(UNKNOWN_HELPER);
  });

  it('are capped at 16 plus one unknown entry', () => {
    const others = othersIn('chat', { models: Array.from({ length: 1_000 }, (_, at) => `m${at}`) });
    expect([others.length, others.at(-1)]).toEqual([17, UNKNOWN]);
  });
});

describe('the name of a model in a response', () => {
  it.each([
    ['claude-opus-4-5-20251101', 'claude-opus-4-5'],
    ['claude-opus-4-5-20251101', 'claude-opus-4-5@20251101'],
    ['claude-opus-4-5', 'us.anthropic.claude-opus-4-5-20251101-v1:0'],
    ['anthropic/claude-opus-4.5', 'anthropic/claude-opus-4.5:nitro'],
  ])('%s matches the requested %s', (served, requested) => {
    expect(findRequested(served, ['claude-opus-4', requested])).toBe(requested);
  });

  it('does not match by prefix alone, and prefers an exact name', () => {
    expect(findRequested('gpt-4o-mini', ['gpt-4o'])).toBeUndefined();
    expect(findRequested('x/y', ['x/y:free', 'x/y'])).toBe('x/y');
  });
});

describe('the type definitions of the official SDKs', () => {
  const READ = ['BetaAdvisorTool20260301', 'BetaFallbackParam', 'ImageGeneration', 'Svg'];
  const OWN_MODEL =
    /^(?:MessageCreateParamsBase|MessageCountTokensParams|ResponseCreate|ResponseCreateParamsBase|ResponseCompactParams|ChatCompletionCreateParamsBase|ChatCompletionListParams)$/;
  /**
   * Types whose model field runs no model: responses and their parts, which a request may repeat, and moderation, which
   * is free and generates nothing.
   */
  const NOT_RUN =
    /^(?:Beta)?(?:Message|Response|ChatCompletion(?:Chunk)?|\w+IterationUsage|FallbackInfo(?:Param)?|RefusalStopDetails|SvgUsage|Moderation\w*|Result)$/;

  it.each([
    '@anthropic-ai/sdk/resources/beta/messages/messages.d.ts',
    '@anthropic-ai/sdk/resources/messages/messages.d.ts',
    'openai/resources/responses/responses.d.ts',
    'openai/resources/chat/completions/completions.d.ts',
  ])('contain only model fields that the parser recognizes: %s', (file) => {
    const source = readFileSync(new URL(`../../../../node_modules/${file}`, import.meta.url), 'utf8');
    const withModel = source
      .split(/^\s*(?:export )?interface /m)
      .filter((body) => /^\s+(?:\w+_)?models?\??:/m.test(body))
      .map((body) => /^\w+/.exec(body)?.[0] ?? '');
    expect(withModel).not.toEqual([]);
    expect(
      withModel.filter((name) => !READ.includes(name) && !OWN_MODEL.test(name) && !NOT_RUN.test(name)),
    ).toEqual([]);
  });
});
