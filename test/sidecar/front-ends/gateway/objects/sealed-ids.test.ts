import { describe, expect, it } from 'vitest';
import { IdSeal } from '../../../../../sidecar/front-ends/gateway/objects/id-seal.ts';
import { SealedIds } from '../../../../../sidecar/front-ends/gateway/objects/sealed-ids.ts';

const seal = new IdSeal(new Uint8Array(32));
const CALL = { type: 'function_call', id: 'call', arguments: { id: 'resp_1', rows: [{ id: 'cntr_1' }] } };

function sealCreated(text: string): string {
  const ids = new SealedIds(seal, 'ann', true);
  ids.expectCreated(false);
  return ids.sealIn(Buffer.from(text)).toString();
}

describe.each([
  ['a body', (interaction: object) => JSON.stringify(interaction, undefined, 2)],
  [
    'a stream',
    (interaction: object) =>
      `: a "comment\n\n${[{ step: CALL }, { interaction }].map((event) => `data: ${JSON.stringify(event)}\n\n`).join('')}`,
  ],
])('in %s', (_, format) => {
  const fields = { text: '}"{', steps: [CALL], metadata: { response_id: 'resp_2' } };

  it('an interaction that is not stored has nothing to seal', () => {
    expect(sealCreated(format(fields))).toBe(format(fields));
  });

  it("only the object's own id is sealed, even if it comes last", () => {
    expect(sealCreated(format({ ...fields, id: 'own' }))).toBe(
      format({ ...fields, id: seal.seal('own', 'ann') }),
    );
  });
});

it.each([
  ['a body', (block: object) => JSON.stringify({ content: [block] })],
  ['a stream', (block: object) => `data: ${JSON.stringify({ index: 0, content_block: block })}\n\n`],
])('in %s, only the id of a file that code has written is sealed', (_, format) => {
  const sealIn = (block: object) =>
    new SealedIds(seal, 'ann', true).sealIn(Buffer.from(format(block))).toString();
  const resultOf = (file_id: string) => ({ content: { content: [{ file_id }] } });
  expect(sealIn(resultOf('file_1'))).toBe(format(resultOf(seal.seal('file_1', 'ann'))));
  const others = [
    { citations: [{ file_id: 'file_1' }] },
    { file_id: 'file_1' },
    { input: resultOf('file_1') },
  ];
  expect(others.map(sealIn)).toEqual(others.map(format));
});
