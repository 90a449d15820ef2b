// Which arguments a framework may add to a model's call.

import { expect, it } from 'vitest';
import { findOmitted, readDefaults, withoutDefaults } from '../../../core/call/argument-defaults.ts';

/** In the form that Pydantic gives a function with a nested model, a list of models and a union. */
const SCHEMA = {
  $defs: {
    Address: { properties: { city: { type: 'string' }, country: { default: 'NL' } } },
    Line: { properties: { sku: { type: 'string' }, count: { default: 1 } } },
    Card: { properties: { fee: { default: 0 } } },
    Wire: { properties: { fee: { default: 15 } } },
  },
  properties: {
    order: { type: 'string' },
    reason: { default: 'goodwill' },
    note: { anyOf: [{ type: 'string' }, { type: 'null' }], default: null },
    options: { default: { mail: true, tags: ['a'] } },
    to: { anyOf: [{ $ref: '#/$defs/Address' }, { type: 'null' }], default: null },
    lines: { items: { $ref: '#/$defs/Line' } },
    by: { oneOf: [{ $ref: '#/$defs/Card' }, { $ref: '#/$defs/Wire' }] },
  },
};

function strip(made: object, ofModel: object, schema: unknown = SCHEMA): object {
  return withoutDefaults(made, findOmitted(ofModel, readDefaults(schema) ?? { fields: [] }));
}

it.each([
  [{ order: 'A' }, { order: 'A', reason: 'goodwill', note: null, to: null }],
  [{}, { options: { tags: ['a'], mail: true } }],
  [{ reason: 'goodwill' }, { reason: 'goodwill', note: null }],
  [{ to: { city: 'Delft' } }, { to: { city: 'Delft', country: 'NL' } }],
  [
    { lines: [{ sku: 'a' }, { sku: 'b', count: 1 }] },
    {
      lines: [
        { sku: 'a', count: 1 },
        { sku: 'b', count: 1 },
      ],
    },
  ],
])('%j is the same call as %j', (ofModel, made) => {
  expect(strip(made, ofModel)).toEqual(ofModel);
});

it.each([
  [{ order: 'A' }, { order: 'A', reason: 'damaged' }],
  [{ order: 'A' }, { order: 'A', unknown: null }],
  [{}, { order: null }],
  [{}, { options: { mail: true, tags: ['a', 'b'] } }],
  [{}, { options: { mail: true, tags: { 0: 'a' } } }],
  [{ reason: 'damaged' }, { reason: 'goodwill' }],
  [{ reason: 'goodwill' }, {}],
  [{ lines: [{ sku: 'a' }] }, { lines: [{ sku: 'a', count: '1' }] }],
  [{ lines: [{}] }, { lines: [{ count: 1 }, { count: 1 }] }],
  [{ by: {} }, { by: { fee: 15 } }],
  [{ order: 'A' }, JSON.parse('{"order":"A","__proto__":{"reason":"goodwill"}}')],
])('%j is another call than %j', (ofModel, made) => {
  expect(JSON.stringify(strip(made, ofModel))).not.toBe(JSON.stringify(ofModel));
});

it('reads the first levels of a recursive schema, in bounded space', () => {
  const children = Array.from({ length: 50 }, (_, at) => [`child${at}`, { $ref: '#/$defs/Node' }]);
  const Node = { properties: { size: { default: 1 }, ...Object.fromEntries(children) } };
  const schema = { $defs: { Node }, $ref: '#/$defs/Node' };
  expect(strip({ size: 1, child0: { size: 1 } }, { child0: {} }, schema)).toEqual({ child0: {} });
  expect(JSON.stringify(readDefaults(schema)).length).toBeLessThan(10_000);
});
