import { describe, expect, it } from 'vitest';
import { generate } from '../../../../../sidecar/protocol/gemini/generate/endpoint.ts';
import { toPlainInput } from '../../plain-input.ts';
import { factsOf, type ModelFacts } from '../../transcript.ts';

function parse(request: object): ModelFacts {
  return factsOf(generate('gemini-4-neon', false).parseRequest(Buffer.from(JSON.stringify(request))));
}

const HELLO = { role: 'user', parts: [{ text: 'hello' }] };

describe('a generateContent request', () => {
  it('counts the text of its contents and system instruction', () => {
    const { features } = parse({
      contents: [HELLO, HELLO],
      systemInstruction: { parts: [{ text: 'brief' }] },
    });
    expect(toPlainInput(features)).toMatchObject({ textBytes: 15, messages: 2 });
  });

  it('does not count media or opaque thoughts as text', () => {
    const data = 'A'.repeat(10_000);
    const parts = [
      { inlineData: { mimeType: 'image/png', data } },
      { fileData: { fileUri: 'files/1' } },
      { text: 'hello', thoughtSignature: data },
    ];
    const { features } = parse({ contents: [{ role: 'user', parts }] });
    expect(features).toMatchObject({ media: 2 });
    expect(toPlainInput(features).textBytes).toBe(5);
  });

  it('counts tool calls and their results as code', () => {
    const parts = [
      { functionCall: { id: '1', name: '', args: { a: 1 } } },
      { functionResponse: { id: '1', name: '', response: { b: 'c' } } },
    ];
    expect(parse({ contents: [{ parts }] }).features).toMatchObject({ codeBytes: 16, proseBytes: 0 });
  });

  it.each([
    [{}, undefined],
    [{ maxOutputTokens: 100 }, 100],
    [{ max_output_tokens: 100, candidate_count: 3 }, 300],
    [{ maxOutputTokens: 100, thinkingConfig: { thinkingBudget: 4000 } }, 100],
    [{ maxOutputTokens: 0 }, undefined],
    [{ candidateCount: 2 }, undefined],
    [{ maxOutputTokens: '100', candidateCount: null }, 100],
  ])('derives its output cap, including thinking, from its configuration (%j gives %s)', (config, cap) => {
    expect(parse({ contents: [HELLO], generationConfig: config }).maxOutputTokens).toBe(cap);
    expect(parse({ contents: [HELLO], generation_config: config }).maxOutputTokens).toBe(cap);
  });

  it('counts function declarations as tools, and provider-side tools and cached content as external references', () => {
    const functionDeclarations = [{ name: 'a' }, { name: 'b' }];
    const tools = [{ functionDeclarations }, { googleSearch: {} }, { urlContext: {} }];
    expect(parse({ contents: [HELLO], tools }).features).toMatchObject({ tools: 2, references: 2 });
    expect(parse({ contents: [HELLO], cachedContent: 'cachedContents/1' }).features.references).toBe(1);
  });

  it.each([
    [{ serviceTier: 'PRIORITY' }, 'priority'],
    [{ service_tier: 'SERVICE_TIER_FLEX' }, 'flex'],
    [{ serviceTier: 'unspecified' }, undefined],
  ])('is parsed for its service tier: %j', (field, tier) => {
    expect(parse({ contents: [HELLO], ...field }).tier).toBe(tier);
  });

  it.each([
    ['not JSON', '{"contents":', 'JSON object'],
    ['sent with duplicate contents', '{"contents":[],"contents":[]}', 'contents is specified more than once'],
    ['sent with a look-alike of a known field', '{"generationconfig":{}}', 'as defined by the API'],
  ])('is invalid when it is %s', (_name, body, problem) => {
    const parsed = generate('m', false).parseRequest(Buffer.from(body));
    expect(parsed.kind === 'invalid' && parsed.problem).toContain(problem);
  });
});
