import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { responses as responsesEndpoint } from '../../../../../sidecar/protocol/openai/responses/endpoint.ts';
import { item, message, text, tool } from '../../chat-content.ts';
import { countContent, jsonBytes, reorder, toPlainInput } from '../../plain-input.ts';
import { factsOf, type ModelFacts } from '../../transcript.ts';

function parse(body: string): ModelFacts {
  return factsOf(responsesEndpoint.parseRequest(Buffer.from(body)));
}

function problemOf(body: string): string | undefined {
  const parsed = responsesEndpoint.parseRequest(Buffer.from(body));
  return parsed.kind === 'invalid' ? parsed.problem : undefined;
}

const id = fc.stringMatching(/^[a-z0-9é-]{0,12}$/);
const responsesRequest = fc.record(
  {
    model: fc.stringMatching(/^[a-z0-9.-]{0,20}$/),
    stream: fc.constantFrom(true, false, null),
    background: fc.constantFrom(true, false, null),
    max_output_tokens: fc.option(fc.nat(100_000)),
    user: fc.option(id),
    safety_identifier: fc.option(id),
    prompt_cache_key: fc.option(id),
    conversation: fc.oneof(fc.option(id), fc.record({ id, unheard_of: text })),
    previous_response_id: fc.option(id),
    prompt: fc.option(
      fc.record({ id: text, version: text, variables: fc.dictionary(text, text, { maxKeys: 2 }) }),
    ),
    input: fc.oneof(text, fc.array(fc.oneof(message, item), { maxLength: 4 })),
    instructions: fc.option(text),
    tools: fc.array(fc.oneof(tool, fc.record({ type: fc.constant('web_search'), name: text })), {
      maxLength: 3,
    }),
    text: fc.record({ format: tool }),
    metadata: fc.jsonValue(),
    unheard_of: fc.jsonValue(),
  },
  { requiredKeys: [] },
);
type ResponsesRequest = typeof responsesRequest extends fc.Arbitrary<infer Value> ? Value : never;

const isReference = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && 'type' in value && value.type === 'item_reference';

const hostedTools = ({ tools }: ResponsesRequest): readonly unknown[] =>
  tools?.filter(({ type }) => type === 'web_search') ?? [];

/** A stored prompt may name the model, which then appears in the response. */
function modelOf({ model, prompt }: ResponsesRequest): string {
  return model || (prompt ? 'unreadable' : '');
}

/** The reference model, which reads fields from the fully parsed document. */
function referenceOf(request: ResponsesRequest) {
  const { conversation, previous_response_id: previous, prompt, input, instructions } = request;
  const items = Array.isArray(input) ? input : [];
  const conversationId = (typeof conversation === 'object' ? conversation?.id : conversation) || undefined;
  const contents = [input, instructions, prompt].map(countContent);
  const schemas = [request.tools, request.text].filter((each) => each !== undefined);
  const pointers = [conversationId, previous, prompt].filter((each) => each);
  const references = items.filter(isReference).length + hostedTools(request).length + pointers.length;
  return {
    model: modelOf(request),
    stream: request.stream ?? false,
    background: request.background ?? false,
    maxOutputTokens: request.max_output_tokens || undefined,
    user: request.safety_identifier || request.user || undefined,
    session: request.prompt_cache_key || conversationId,
    input: {
      textBytes:
        contents.reduce((sum, { textBytes }) => sum + textBytes, 0) +
        schemas.reduce((sum, schema) => sum + jsonBytes(schema), 0),
      media: contents.reduce((sum, { media }) => sum + media, 0),
      messages: typeof input === 'string' ? 1 : items.length,
      tools: request.tools?.length ?? 0,
      ...(references === 0 ? {} : { references }),
    },
  };
}

describe('a Responses API request', () => {
  it('is scanned with the same result as a full parse', async () => {
    await fc.assert(
      fc.property(reorder(responsesRequest), (request) => {
        const { model, stream, background, maxOutputTokens, user, session, features } = parse(
          JSON.stringify(request),
        );
        const input = toPlainInput(features);
        expect({ model, stream, background, maxOutputTokens, user, session, input }).toEqual(
          referenceOf(request),
        );
      }),
      { numRuns: 1_000 },
    );
  });

  it('is forwarded as the original buffer', () => {
    const body = Buffer.from('{"model":"m","stream":true}');
    const parsed = responsesEndpoint.parseRequest(body);
    expect(parsed.kind === 'parsed' && [parsed.facts.body === body, parsed.facts.usageSplice]).toEqual([
      true,
      undefined,
    ]);
  });

  it.each([
    ['an earlier response', '{"previous_response_id":"resp_1"}', 1],
    ['a conversation', '{"conversation":"conv_1"}', 1],
    ['a conversation as an object', '{"conversation":{"id":"conv_1"}}', 1],
    ['a stored prompt', '{"prompt":{"id":"pmpt_1"}}', 1],
    ['items', '{"input":[{"type":"item_reference","id":"a"},{"id":"b","type":"item_referenc\\u0065"}]}', 2],
    [
      'all of them',
      '{"previous_response_id":"r","prompt":{"id":"p"},"input":[{"type":"item_reference"}]}',
      3,
    ],
    [
      'provider-side tools',
      '{"tools":[{"type":"mcp"},{"x":1,"type":"file_search"},{"type":"custom"},1,{}]}',
      2,
    ],
    [
      'nothing',
      '{"previous_response_id":null,"conversation":null,"prompt":null,"input":"item_reference"}',
      undefined,
    ],
    [
      'not for a reference quoted in a tool result',
      '{"input":[{"output":"{\\"type\\":\\"item_reference\\"}"}]}',
      undefined,
    ],
  ])('is marked as referencing external input: %s', (_what, body, references) => {
    expect(parse(body).features.references).toBe(references);
  });

  it.each([
    ['input of another type', '{"input":7}', { features: { messages: 1 } }],
    ['background as a string', '{"background":"true"}', { background: true }],
    ['a cap as a string', '{"max_output_tokens":"9"}', { maxOutputTokens: 9 }],
    ['a conversation of another type', '{"conversation":["a"]}', { session: undefined }],
    ['a conversation whose id is a number', '{"conversation":{"id":1}}', { session: '1' }],
    ['an earlier response of another type', '{"previous_response_id":{}}', { session: undefined }],
  ])('is accepted if lenient servers accept it: %s', (_name, body, expected) => {
    expect(parse(body)).toMatchObject(expected);
  });

  it.each([
    ['sent with a look-alike of a known field', '{"Background":true}', 'lower case'],
    ['truncated', '{"model":"m"', 'JSON object'],
    ['nested too deeply', `{"input":${'['.repeat(100_000)}`, 'levels'],
  ])('is invalid when it is %s', (_name, body, problem) => {
    expect(problemOf(body)).toContain(problem);
  });

  it.each([
    'model',
    'stream',
    'background',
    'max_output_tokens',
    'conversation',
    'previous_response_id',
    'prompt',
    'input',
    'instructions',
    'tools',
    'text',
  ])('is invalid when %s is given twice, because parsers disagree', (field) => {
    expect(problemOf(`{"${field}":null,"${field}":null}`)).toBeDefined();
  });
});
