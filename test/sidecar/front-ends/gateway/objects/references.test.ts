import { globSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { runToCompletion } from '../../../../../lib/runtime/slices.ts';
import { StrictQuoting } from '../../../../../sidecar/front-ends/gateway/objects/readable-json.ts';
import { findInForm, findInJson } from '../../../../../sidecar/front-ends/gateway/objects/references.ts';

const find = (text: string) =>
  runToCompletion(findInJson(Buffer.from(text), 'ann')) ?? expect.unreachable('too many references');

describe('a reference to an object with an owner', () => {
  it.each([
    '{"input":[{"type":"input_file","file_id":"ID"}]}',
    '{"file_id" :\n "ID"}',
    '{"FILE_ID":"ID"}',
    '{"file\\u005fid":"\\u0049D"}',
    '{"file_id":"own","file_id":"ID"}',
    '{"vector_store_ids":["]\\"",null, "ID"]}',
    '{"fileData":{"fileUri":"https:\\/\\/generativelanguage.googleapis.com\\/v1beta\\/files\\/ID"}}',
    '{"cached_content":"projects/p/locations/l/cachedContents/ID"}',
    '{"text":"a quote: \\\\","file_id":"ID"}',
  ])('is found in %s', (text) => {
    expect([...find(text).owned]).toContain('ID');
  });

  it.each([
    '{"text":"{\\"file_id\\":\\"file-a\\"}"}',
    '{"file_id":null,"filename":"report"}',
    '{"properties":{"file_id":{"type":"string"}},"required":["file_id"]}',
    '{"uri":"https://example.com/a"}',
  ])('is not found in %s', (text) => {
    expect([...find(text).owned]).toEqual([]);
  });

  it.each([
    '"file_id":"ID"',
    `"file_id"${' '.repeat(600)}:"ID"`,
    '"file_ids":["own","ID"]',
    '"file\\u005f\\u0069d":"ID"',
  ])('is found wherever a window of the search ends (%#)', (field) => {
    for (let before = 65_536 - 40; before < 65_536; before++) {
      const { owned, runsCode } = find(`{"a":"${'x'.repeat(before)}",${field}}`);
      expect({ before, isFound: owned.has('ID'), runsCode }).toEqual({
        before,
        isFound: true,
        runsCode: false,
      });
    }
  });

  it('is found again in a long body, and also if only the middle of a known body has changed', () => {
    const toBody = (field: string) => `{"a":"${'x'.repeat(40_000)}",${field},"b":"${'x'.repeat(90_000)}"}`;
    const found = ['"note_on":"ID"', '"file_id":"ID"', '"file_id":"ID"'].map((field) => [
      ...find(toBody(field)).owned,
    ]);
    expect(found).toEqual([[], ['ID'], ['ID']]);
  });

  const findInPart = (header: string, content: string, type = 'multipart/form-data; boundary=b') => {
    const form = `--b\r\nContent-Disposition: form-data; name="file"\r\n${header}\r\n${content}\r\n--b--\r\n`;
    return runToCompletion(findInForm(Buffer.from(form), type, 'ann'))?.owned;
  };
  const ENCODED = 'Content-Transfer-Encoding: base64\r\n';
  const MAIL = `Subject: a\r\n\r\n--mail\r\n${ENCODED}\r\nYQ==\r\n--mail--`;

  it('is found in a form, unless a part is encoded', () => {
    expect(findInPart('', 'file-a')).toEqual(new Set(['file-a']));
    expect(findInPart(ENCODED, 'file-a')).toBeUndefined();
  });

  it('is not hidden by an encoding inside a file, unless a server might read that file as parts', () => {
    expect(findInPart('', MAIL)).toEqual(new Set());
    expect(findInPart('Content-Type: multipart/mixed; boundary=mail\r\n', MAIL)).toBeUndefined();
    expect(findInPart('', MAIL, 'multipart/form-data; boundary=b; boundary=mail')).toBeUndefined();
  });
});

it("Anthropic's tool for code execution is found wherever a window of the search ends", () => {
  for (let before = 65_536 - 50; before < 65_536; before++)
    expect(find(`{"a":"${'x'.repeat(before)}","type": "code_execution_20250825"}`).runsCode).toBe(true);
});

it.each(['\f', '\v', '\xa0'])(
  'a body for Google is unreadable if it has a space that JSON lacks (%#)',
  (space) => {
    const isStrict = (gap: string) =>
      runToCompletion(new StrictQuoting().read(Buffer.from(`{"fileUri":${gap}"files/a"}`)));
    expect([isStrict(' '), isStrict(space)]).toEqual([true, false]);
  },
);

describe('a hostile body', () => {
  const stepsOf = (text: string) => Array.from(findInJson(Buffer.from(text), 'ann')).length;

  it.each(['"id":[\\"', '"\\u0069d":', '"file_ids":["a",'])('of %s is read once, in small steps', (piece) => {
    const steps = stepsOf(`{${piece.repeat(2_000)}`);
    expect(steps).toBeGreaterThanOrEqual(1_000);
    expect(steps).toBeLessThanOrEqual(8_000);
  });

  it.each([
    ['file_ids', 'file-', 10_001],
    ['id', 'resp_', 2_001],
  ])('cannot have any number of values in %s', (field, prefix, length) => {
    const text = JSON.stringify({ [field]: Array.from({ length }, (_, at) => prefix + at) });
    expect(runToCompletion(findInJson(Buffer.from(text), 'ann'))).toBeUndefined();
  });
});

/** The types of the routes on which the key is lent. */
const TYPES = [
  'openai/resources/{responses,chat,vector-stores,containers,conversations,uploads,audio}/**/*.d.ts',
  'openai/resources/{images,videos,batches,files,embeddings,moderations}.d.ts',
  '@anthropic-ai/sdk/resources/{messages,beta/messages}/**/*.d.ts',
  '@google/genai/dist/genai.d.ts',
];

const NO_REFERENCE = {
  'is only in responses': ['error_file_id', 'output_file_id', 'remixed_from_video_id', 'responseId'],
  'is a part of the path': ['interactionId', 'message_batch_id', 'upload_id'],
  'names an object that no caller can create': [
    'fileSearchStoreName',
    'rag_file_ids',
    'responseTemplateName',
    'user_profile_id',
  ],
};

it('every field of the SDKs that may name a stored object is searched, or known not to', () => {
  const field =
    /^\s+(\w*(?:file|store|video|container|conversation|response|cache|batch|interaction|upload)\w*(?:_ids?|Ids?|[uU]ri|Name))\??:/gm;
  const code = globSync(TYPES, { cwd: 'node_modules' }).map((file) =>
    readFileSync(`node_modules/${file}`, 'utf8'),
  );
  const names = new Set(Array.from(code.join('\n').matchAll(field), ([, name = '']) => name));
  const isSearched = (name: string) => {
    const { owned, sealable } = find(`{"${name}":"resp_a","${name}":"files/a"}`);
    return owned.size + sealable.length > 0;
  };
  expect([...names].filter((name) => !isSearched(name)).sort()).toEqual(
    Object.values(NO_REFERENCE).flat().sort(),
  );
});
