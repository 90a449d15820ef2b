import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { chat as chatEndpoint } from '../../../../../sidecar/protocol/openai/chat/endpoint.ts';
import { message, text, tool } from '../../chat-content.ts';
import { countContent, jsonBytes, reorder, toPlainInput } from '../../plain-input.ts';
import { factsOf, type ModelFacts } from '../../transcript.ts';

function parse(body: string): ModelFacts {
  return factsOf(chatEndpoint.parseRequest(Buffer.from(body)));
}

function problemOf(body: string | Buffer): string | undefined {
  const parsed = chatEndpoint.parseRequest(Buffer.from(body));
  return parsed.kind === 'invalid' ? parsed.problem : undefined;
}

const count = fc.oneof(fc.nat(100_000), fc.constant(null));
const id = fc.stringMatching(/^[a-z0-9é-]{0,12}$/);
const chatRequest = fc.record(
  {
    model: fc.stringMatching(/^[a-z0-9.-]{0,20}$/),
    stream: fc.constantFrom(true, true, false, null),
    stream_options: fc.constantFrom<unknown>(
      null,
      {},
      { include_usage: true },
      { include_usage: false },
      { include_obfuscation: false },
      { include_obfuscation: true, include_usage: false },
    ),
    max_tokens: count,
    max_completion_tokens: count,
    n: count,
    best_of: count,
    user: fc.option(id),
    safety_identifier: fc.option(id),
    prompt_cache_key: fc.option(id),
    messages: fc.array(message, { maxLength: 3 }),
    prediction: fc.record({ type: fc.constant('content'), content: text }),
    tools: fc.array(tool, { maxLength: 2 }),
    functions: fc.array(tool, { maxLength: 2 }),
    response_format: fc.option(fc.record({ type: fc.constant('json_schema'), json_schema: tool })),
    temperature: fc.double({ min: 0, max: 2, noNaN: true }),
    unheard_of: fc.jsonValue(),
  },
  { requiredKeys: [] },
);
type ChatRequest = typeof chatRequest extends fc.Arbitrary<infer Value> ? Value : never;

/** The reference model, which reads fields from the fully parsed document. */
function referenceOf(request: ChatRequest) {
  const caps = [request.max_tokens, request.max_completion_tokens].filter((each) => typeof each === 'number');
  const choices = Math.max(1, request.n ?? 1, request.best_of ?? 1);
  const contents = [
    ...(request.messages ?? []),
    ...(request.prediction === undefined ? [] : [request.prediction]),
  ].map(countContent);
  const schemas = [request.tools, request.functions, request.response_format].filter(
    (each) => each !== undefined && each !== null,
  );
  return {
    model: request.model ?? '',
    stream: request.stream ?? false,
    maxOutputTokens: Math.max(0, ...caps) * choices || undefined,
    user: request.safety_identifier || request.user || undefined,
    session: request.prompt_cache_key || undefined,
    input: {
      textBytes:
        contents.reduce((sum, { textBytes }) => sum + textBytes, 0) +
        schemas.reduce((sum, schema) => sum + jsonBytes(schema), 0),
      media: contents.reduce((sum, { media }) => sum + media, 0),
      messages: request.messages?.length ?? 0,
      tools: (request.tools?.length ?? 0) + (request.functions?.length ?? 0),
    },
  };
}

describe('a chat completions request', () => {
  it('is scanned with the same result as a full parse', async () => {
    await fc.assert(
      fc.property(reorder(chatRequest), (request) => {
        const { model, stream, maxOutputTokens, user, session, features } = parse(JSON.stringify(request));
        expect({ model, stream, maxOutputTokens, user, session, input: toPlainInput(features) }).toEqual(
          referenceOf(request),
        );
      }),
      { numRuns: 1_000 },
    );
  });

  it('may have any whitespace and field order', () => {
    const facts = parse(
      '\ufeff\n{ "user" : "u" ,\t"messages":[ { "content" : "hi" , "role" : "user" } ] , "max_tokens" : 7 , "n":2,\r\n"model" : "m" }\n',
    );
    expect(facts).toMatchObject({
      model: 'm',
      maxOutputTokens: 14,
      user: 'u',
      features: { proseBytes: 2, messages: 1 },
    });
  });

  it.each([
    ['the larger of the two cap fields', '{"max_tokens":10,"max_completion_tokens":1000}', 1_000],
    ['multiplied by the number of choices', '{"max_tokens":10,"n":3}', 30],
    ['multiplied by the larger of n and best_of', '{"max_tokens":10,"n":3,"best_of":5}', 50],
    ['not multiplied if n is 0 or null', '{"max_tokens":10,"n":0,"best_of":null}', 10],
    ['unknown if only n is given', '{"n":3}', undefined],
    ['unknown if it is null', '{"max_tokens":null}', undefined],
    ['unknown if it is 0', '{"max_tokens":0}', undefined],
    ['0 if the prompt is only scored', '{"prompt":"a","max_tokens":0,"echo":true}', 0],
    ['raised by the fields of llama-server', '{"max_tokens":3,"n_predict":6,"n_cmpl":2}', 12],
    ['not set by a field that most servers ignore', '{"n_predict":6}', undefined],
    ['an integer in another notation', '{"max_tokens":1.5e3}', 1_500],
    ['never more than a safe integer', '{"max_tokens":9007199254740993,"n":100000}', Number.MAX_SAFE_INTEGER],
    ['never infinite', '{"max_tokens":1e308,"n":1e308}', Number.MAX_SAFE_INTEGER],
  ])('is parsed for its output cap: %s', (_name, body, expected) => {
    expect(parse(body).maxOutputTokens).toBe(expected);
  });

  it.each([
    ['no limit', '{"max_tokens":-1}', { maxOutputTokens: undefined }],
    [
      'no limit in one field and a cap in the other',
      '{"max_tokens":-1,"max_completion_tokens":9}',
      { maxOutputTokens: 9 },
    ],
    ['a cap as a string', '{"max_tokens":"100"}', { maxOutputTokens: 100 }],
    ['a fractional cap', '{"max_completion_tokens":1.5}', { maxOutputTokens: 2 }],
    ['an invalid cap', '{"max_tokens":"auto"}', { maxOutputTokens: undefined }],
    ['an empty cap', '{"max_tokens":""}', { maxOutputTokens: undefined }],
    ['a cap in a list', '{"max_tokens":[5]}', { maxOutputTokens: undefined }],
    ['a cap with too many digits', `{"max_tokens":${'9'.repeat(400)}}`, { maxOutputTokens: undefined }],
    [
      'a cap beyond the range of a double',
      '{"max_tokens":1e999}',
      { maxOutputTokens: Number.MAX_SAFE_INTEGER },
    ],
    ['negative choices', '{"max_tokens":7,"n":-2}', { maxOutputTokens: 7 }],
    ['choices as a string', '{"max_tokens":7,"n":"2"}', { maxOutputTokens: 14 }],
    ['stream as a number', '{"stream":1}', { stream: true }],
    ['stream as a string', '{"stream":"True"}', { stream: true }],
    ['an invalid stream value', '{"stream":"no"}', { stream: false }],
    ['a user as a number', '{"user":42}', { user: '42' }],
    ['a user of another type', '{"user":{"id":"u"}}', { user: undefined }],
    ['a user that is too long', `{"user":"${'u'.repeat(1_025)}"}`, { user: undefined }],
    ['a session of another type', '{"prompt_cache_key":["s"]}', { session: undefined }],
    ['messages as a string', '{"messages":"hi"}', { features: { proseBytes: 2, messages: 1 } }],
  ])('is accepted if lenient servers accept it: %s', (_name, body, expected) => {
    expect(parse(body)).toMatchObject(expected);
  });

  it.each([
    ['not an object', '[]', 'JSON object'],
    ['a string', '"{}"', 'JSON object'],
    ['empty', '', 'JSON object'],
    ['truncated', '{"model":"m"', 'JSON object'],
    ['followed by garbage', '{"model":"m"}}', 'JSON object'],
    ['sent with NaN', '{"temperature":NaN}', 'JSON object'],
    ['sent with a comment', '{"model":"m"/*"*/}', 'JSON object'],
    ['nested too deeply', `{"x":${'['.repeat(70)}${']'.repeat(70)}}`, 'levels'],
    ['nested too deeply in the messages', `{"messages":${'['.repeat(100_000)}`, 'levels'],
    ['sent with a model of another type', '{"model":1}', 'model must'],
    ['sent with a model in a list', '{"model":["a"]}', 'model must'],
    ['sent with a model that is too long', `{"model":"${'m'.repeat(257)}"}`, 'model must'],
    ['sent with a line break in the model', '{"model":"a\\nb"}', 'model must'],
    ['sent with half a surrogate pair in the model', '{"model":"a\\ud83d"}', 'model must'],
    ['sent with a direction override in the model', '{"model":"a\\u202eb"}', 'model must'],
    ['sent with a bad escape in the model', '{"model":"a\\q"}', 'model must'],
  ])('is invalid when it is %s', (_name, body, problem) => {
    expect(problemOf(body)).toContain(problem);
  });

  it.each([
    'model',
    'stream',
    'stream_options',
    'max_tokens',
    'max_completion_tokens',
    'n',
    'best_of',
    'user',
    'safety_identifier',
    'prompt_cache_key',
    'messages',
    'tools',
    'functions',
    'response_format',
    'prediction',
  ])('is invalid when %s is given twice, because parsers disagree', (field) => {
    const escaped = `\\u${field.charCodeAt(0).toString(16).padStart(4, '0')}${field.slice(1)}`;
    expect(problemOf(`{"${field}":null,"${field}":null}`)).toBeDefined();
    for (const twice of [`{"a":1,"${field}":[],"${field}":[]}`, `{"${escaped}":[],"${field}":[]}`]) {
      expect(problemOf(twice)).toBeDefined();
    }
    expect(problemOf(`{"x":{"${field}":null},"y":{"${field}":null}}`)).toBeUndefined();
  });

  it('reports which field is duplicated', () => {
    expect(problemOf('{"model":"cheap","model":"dear"}')).toBe('model is specified more than once');
    expect(problemOf('{"stream_options":{"include_usage":true,"include_usage":false}}')).toBe(
      'include_usage is specified more than once',
    );
  });

  it.each(['Model', 'MAX_TOKENS', 'ſtream', '\\u004dodel'])(
    'is invalid if a key is a look-alike of a known field: %s',
    (key) => {
      expect(problemOf(`{"model":"cheap","${key}":"dear"}`)).toContain('lower case');
    },
  );

  it('never quotes caller text in an error', () => {
    const secrets = ['{"model":"SECRET\\n"}', '{"SECRET":1,"Model":"SECRET"}'];
    for (const body of secrets) expect(problemOf(body)).not.toContain('SECRET');
  });

  it('sanitizes and truncates ids, and treats an empty id as absent', () => {
    expect(parse('{"user":"a\\u0000b\\u202e\\nc"}').user).toBe('abc');
    expect(parse(`{"user":"${'u'.repeat(1_000)}"}`).user).toHaveLength(256);
    expect(parse('{"user":"","prompt_cache_key":"\\n"}')).toMatchObject({
      user: undefined,
      session: undefined,
    });
    expect(parse('{"user":"u","safety_identifier":"s"}').user).toBe('s');
    expect(parse('{"user":"u","safety_identifier":null}').user).toBe('u');
  });

  it('reads fields whose names and values are escaped', () => {
    expect(parse('{"mod\\u0065l":"gp\\u0074","ma\\u0078_tokens":5,"\\u0075ser":"\\u00e9"}')).toMatchObject({
      model: 'gpt',
      maxOutputTokens: 5,
      user: 'é',
    });
  });

  it.each([
    ['one string', '"one two"', { proseBytes: 7, messages: 1 }, 8],
    ['several strings', '["one","two"]', { proseBytes: 6, messages: 2 }, 16],
    ['tokens', '[1,2,3]', { tokens: 3, messages: 1 }, 8],
    ['several token lists', '[[1,2],[3]]', { tokens: 3, messages: 2 }, 16],
  ])(
    'may have prompts instead of messages, with the output cap counted for each prompt: %s',
    (_name, prompt, features, cap) => {
      expect(parse(`{"max_tokens":4,"n":2,"prompt":${prompt}}`)).toMatchObject({
        features,
        maxOutputTokens: cap,
      });
    },
  );

  it('counts media data only as media, and finds text however it is nested', () => {
    const base64 = 'QUJD'.repeat(10_000);
    const facts = parse(
      JSON.stringify({
        messages: [
          {
            role: 'user',
            content: [
              { type: 'text', text: 'What is this?' },
              { type: 'image_url', image_url: { url: `data:image/png;base64,${base64}` } },
              { type: 'input_audio', input_audio: { data: base64, format: 'wav' } },
              { type: 'file', file: { file_data: base64, filename: 'a.pdf' } },
              { type: 'document', source: { type: 'base64', data: base64 } },
              { type: 'document', source: { data: 'Some plain text.', type: 'te\u0078t' } },
            ],
          },
        ],
      }),
    );
    expect(toPlainInput(facts.features)).toEqual({ textBytes: 13 + 16, media: 4, messages: 1, tools: 0 });
  });

  it('counts the data of a text source block as text, even if its type contains JSON escapes', () => {
    const body = `{"messages":[{"content":[{"source":{"data":"${'a '.repeat(500)}","type":"te\\u0078t"}}]}]}`;
    expect(toPlainInput(parse(body).features)).toMatchObject({ textBytes: 1_000, media: 0 });
  });
});
