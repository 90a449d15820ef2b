import { expect, it } from 'vitest';
import { folderOf } from '../../temporary-folder.ts';
import { explain, findDifferences, withoutNoise } from './differences.ts';
import { toObservation } from './observation.ts';

function observe({ host = 'a.test', body = {}, out = '', headers = {} }) {
  const request = {
    method: 'POST',
    url: `${host}/v1/messages`,
    headers,
    body: Buffer.from(JSON.stringify(body)),
  };
  return toObservation({ exitCode: 0, out, err: '', text: out }, folderOf({}).path, [request], []);
}

it('reports a request to another host as an unexplained difference', () => {
  const differences = findDifferences(observe({}), observe({ host: 'b.test' }));
  expect(differences.map((each) => [each.text, explain(each)])).toEqual([
    ['POST a.test/v1/messages: -received', undefined],
    ['POST b.test/v1/messages: +received', undefined],
  ]);
});

it('a field or line that also varies without Flyball does not mask other differences', () => {
  const run = (nonce: string, beta: string) =>
    observe({ body: { nonce, beta }, out: `id ${nonce}\n${beta}` });
  const noise = findDifferences(run('x1', 'on'), run('y1', 'on'));
  expect(
    withoutNoise(findDifferences(run('x1', 'on'), run('z1', 'off')), noise).map(({ text }) => text),
  ).toEqual([
    'stdout: -on',
    'stdout: +off',
    'POST a.test/v1/messages body.beta: -on',
    'POST a.test/v1/messages body.beta: +off',
  ]);
});

it.each([
  [{ max_tokens: 128_000 }, { max_tokens: 200_000 }],
  [{ model: 'claude-20250929' }, { model: 'claude-20240620' }],
  [{ messages: ['a', 'b'] }, { messages: ['b', 'a'] }],
  [{ system: 'pid 1\nmanaged rule' }, { system: 'pid 2' }],
])('a model call with %j differs from one with %j', (alone, governed) => {
  const before = observe({ body: alone });
  const noise = findDifferences(
    before,
    observe({ body: JSON.parse(JSON.stringify(alone).replace('pid 1', 'pid 3')) }),
  );
  expect(withoutNoise(findDifferences(before, observe({ body: governed })), noise)).not.toEqual([]);
});
