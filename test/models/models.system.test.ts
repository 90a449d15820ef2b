import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { file_flyball_v1_control_service as contract } from '../../proto/gen/flyball/v1/control_service_pb.ts';
import { searchModel } from '../../scripts/spin.ts';

const FOLDER = fileURLToPath(new URL('./', import.meta.url));

/** The messages in the protobuf contract, each with its fields. */
const messages = new Map(
  contract.messages.map(({ name, fields }) => [name, fields.map((field) => field.name)]),
);

/** Every type in the models, with its fields. All of them are messages. */
const types = readdirSync(FOLDER)
  .filter((name) => name.endsWith('.pml'))
  .flatMap((model) => {
    const text = readFileSync(`${FOLDER}${model}`, 'utf8').replaceAll(/\/\*.*?\*\//gs, '');
    return [...text.matchAll(/typedef (\w+) \{(.+?)\}/gs)].map(([, name = '', body = '']) => {
      const fields = [...body.matchAll(/\w+ (\w+)(?:\[.+?\])?\s*(?:;|$)/g)].map(([, field]) => field);
      return { model, name, fields };
    });
  });

describe('the formal protocol models', () => {
  it('declare message types', () => expect(types.length).toBeGreaterThan(2));

  it.each(types)("use the contract's field names for $name ($model)", ({ name, fields }) => {
    expect(fields.length).toBeGreaterThan(0);
    expect(messages.get(name)).toEqual(expect.arrayContaining(fields));
  });

  it.each([
    ['ask', { SESSIONS: 1 }],
    ['share', { EPOCHS: 1 }],
  ])('satisfy their invariants in a small state space (%s)', async (model, bounds) => {
    const { states, counterexample } = await searchModel(`${FOLDER}${model}.pml`, bounds);
    expect(counterexample).toBeUndefined();
    expect(states).toBeGreaterThan(100_000);
  });

  it('satisfy their invariants for a new key, but not when a fault saves reserved units as unused', async () => {
    const search = (FAULT: string) => searchModel(`${FOLDER}aside.pml`, { FAULT });
    expect((await search('0')).counterexample).toBeUndefined();
    expect((await search('SAVED_WHOLE')).counterexample?.at(-1)).toBe('broken: assert((meter>0))');
  });

  it('produce a counterexample when an injected fault breaks an invariant', async () => {
    const { counterexample } = await searchModel(`${FOLDER}share.pml`, { FAULT: 'FREED_WHEN_SENT' });
    expect(counterexample?.at(-1)).toBe('broken: assert((meter>0))');
  });
});
