import { expect, it } from 'vitest';
import { bodyWithModel, pathWithModel } from '../../../../sidecar/protocol/read-request/model-field.ts';

it.each([
  '{"model":VALUE}',
  '{ "n": 1.0e0, "messages": [{"model": "a", "content": "\\"model\\":\\"a\\" é \\u00e9"}] ,\n\t"model" :  VALUE , "z":{"model":"a"} }\n',
  '{"mod\\u0065l":VALUE,"seed":12345678901234567890}',
])('changes only the model field of a body: %s', (body) => {
  const changed = bodyWithModel(Buffer.from(body.replace('VALUE', '"\\u0061"')), 'longer/name');
  expect(changed.toString()).toBe(body.replace('VALUE', '"longer/name"'));
});

it.each([
  [
    '/v1beta/models/a:generateContent?alt=sse&x=/models/a:',
    '/v1beta/models/b:generateContent?alt=sse&x=/models/a:',
  ],
  ['/v1beta/models/aa:generateContent', undefined],
  ['/v1/chat/completions?x=/models/a:', undefined],
])('changes only the model in a path: %s', (path, changed) => {
  expect(pathWithModel(path, 'a', 'b')).toBe(changed);
});
