import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { embeddings as embeddingsEndpoint } from '../../../../../sidecar/protocol/openai/embeddings/endpoint.ts';
import { text } from '../../chat-content.ts';
import { countContent, toPlainInput } from '../../plain-input.ts';
import { factsOf, type ModelFacts } from '../../transcript.ts';

function parse(request: object): ModelFacts {
  return factsOf(embeddingsEndpoint.parseRequest(Buffer.from(JSON.stringify(request))));
}

const tokens = fc.array(fc.nat(200_000), { maxLength: 8 });
const input = fc.oneof(text, fc.array(text, { maxLength: 4 }), tokens, fc.array(tokens, { maxLength: 4 }));

/** The reference model, which counts the strings and token ids in the input. */
function referenceOf(given: string | readonly (string | number | readonly number[])[]) {
  const texts: readonly unknown[] = typeof given === 'string' ? [given] : given;
  const isOneText = texts.some((each) => typeof each === 'number');
  return {
    textBytes: countContent(given).textBytes,
    tokens: texts.flat().filter((each) => typeof each === 'number').length,
    messages: isOneText ? 1 : texts.length,
  };
}

describe('an embeddings request', () => {
  it('counts its input strings and token ids, and has no output', async () => {
    await fc.assert(
      fc.property(input, (given) => {
        const { features, maxOutputTokens, stream, background } = parse({ input: given, model: 'm' });
        const { textBytes, messages } = toPlainInput(features);
        expect({ textBytes, messages, tokens: features.tokens ?? 0 }).toEqual(referenceOf(given));
        expect({ maxOutputTokens, stream, background }).toEqual({
          maxOutputTokens: 0,
          stream: false,
          background: false,
        });
      }),
      { numRuns: 500 },
    );
  });

  it('yields its model and user, and other fields are ignored', () => {
    const request = { model: 'text-embedding-3-small', user: 'u', dimensions: 8, encoding_format: 'float' };
    expect(parse(request)).toMatchObject({ model: 'text-embedding-3-small', user: 'u', session: undefined });
  });

  it('may contain over 300,000 tokens, in one string or many', () => {
    const text = Array.from({ length: 1_000 }, (_, at) => at);
    const texts = Array.from({ length: 300 }, () => text);
    expect(parse({ input: texts }).features).toMatchObject({ tokens: 300_000, messages: 300 });
    expect(parse({ input: texts.flat() }).features).toMatchObject({ tokens: 300_000, messages: 1 });
  });

  it.each([
    ['not JSON', '{"input":', 'JSON object'],
    ['sent with malformed tokens', '{"input":[1,2,', 'JSON object'],
    ['sent with an invalid number', '{"input":[1,-]}', 'JSON object'],
    ['sent with an extra comma', '{"input":[1,]}', 'JSON object'],
    ['sent with duplicate input', '{"input":"a","input":"b"}', 'input is specified more than once'],
    [
      'sent with more tokens than the scan limit',
      `{"input":[${'1,'.repeat(2_000_000)}1]}`,
      '2000000 numbers',
    ],
    ['nested too deeply', `{"input":${'['.repeat(100)}`, 'levels'],
  ])('is invalid when it is %s', (_name, body, problem) => {
    const parsed = embeddingsEndpoint.parseRequest(Buffer.from(body));
    expect(parsed.kind === 'invalid' && parsed.problem).toContain(problem);
  });
});
