import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { file_flyball_v1_control_service as contract } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { searchModel } from '../../scripts/spin.ts';

const FOLDER = fileURLToPath(new URL('./', import.meta.url));

/** Messages of the contract, each with its fields. */
const messages = new Map(
  contract.messages.map(({ name, fields }) => [name, fields.map((field) => field.name)]),
);

/** Every type of the models, with its fields: they are messages, and nothing else. */
const types = readdirSync(FOLDER)
  .filter((name) => name.endsWith('.pml'))
  .flatMap((model) => {
    const text = readFileSync(`${FOLDER}${model}`, 'utf8').replaceAll(/\/\*.*?\*\//gs, '');
    return [...text.matchAll(/typedef (\w+) \{(.+?)\}/gs)].map(([, name = '', body = '']) => {
      const fields = [...body.matchAll(/\w+ (\w+)(?:\[.+?\])?\s*(?:;|$)/g)].map(([, field]) => field);
      return { model, name, fields };
    });
  });

describe('the models of the protocol', () => {
  it('declare messages', () => expect(types.length).toBeGreaterThan(2));

  it.each(types)('call the fields of $name as the contract does ($model)', ({ name, fields }) => {
    expect(fields.length).toBeGreaterThan(0);
    expect(messages.get(name)).toEqual(expect.arrayContaining(fields));
  });

  it.each([
    ['ask', { SESSIONS: 1 }],
    ['share', { EPOCHS: 1 }],
  ])('hold in a small world (%s)', async (model, bounds) => {
    const { states, counterexample } = await searchModel(`${FOLDER}${model}.pml`, bounds);
    expect(counterexample).toBeUndefined();
    expect(states).toBeGreaterThan(100_000);
  });

  it('hold for a key that no owner has seen, but not where all that is set aside is saved as unused', async () => {
    const search = (FAULT: string) => searchModel(`${FOLDER}aside.pml`, { FAULT });
    expect((await search('0')).counterexample).toBeUndefined();
    expect((await search('SAVED_WHOLE')).counterexample?.at(-1)).toBe('broken: assert((meter>0))');
  });

  it('show how a fault breaks an invariant', async () => {
    const { counterexample } = await searchModel(`${FOLDER}share.pml`, { FAULT: 'FREED_WHEN_SENT' });
    expect(counterexample?.at(-1)).toBe('broken: assert((meter>0))');
  });
});
