import { describe, expect, it } from 'vitest';
import { POLICY_KINDS } from '../../../core/policy/description.ts';
import { type SchemaNode, schemaOf } from '../../../core/policy/json-schema.ts';
import { POLICY_SECTIONS } from '../../../scripts/reference/policy.ts';

/** Every node of a schema, with its path. */
function nodesOf(path: string, node: SchemaNode): { path: string; node: SchemaNode }[] {
  const fields = Object.entries(node.properties ?? {}).flatMap(([name, field]) =>
    nodesOf(`${path}.${name}`, field),
  );
  const items = node.items === undefined ? [] : nodesOf(`${path}[]`, node.items);
  return [{ path, node }, ...fields, ...items];
}

const nodes = POLICY_KINDS.flatMap((kind) => nodesOf(kind, schemaOf(kind)));

describe('the policy schema description', () => {
  it('documents every field', () => {
    const fields = nodes.filter(({ path }) => !path.endsWith(']') && path.includes('.'));
    expect(fields.length).toBeGreaterThan(100);
    for (const { path, node } of fields) expect(`${path}: ${node.description}`).toMatch(/: [A-Z[].*\.$/);
  });

  it('appears in the reference with every field and its default', () => {
    const reference = Object.values(POLICY_SECTIONS).join('\n');
    const fields = nodes.filter(
      ({ path, node }) => !path.endsWith(']') && path.includes('.') && node.readOnly !== true,
    );
    for (const { path } of fields)
      expect(reference).toContain(`| \`${path.slice(path.indexOf('.') + 1)}\` |`);
    expect(reference).toContain('| `spec.limits[].onLimit.maxWait` | duration | a quarter of ');
  });

  it('sets a maximum length for every string and list, with lists capped at 32 items', () => {
    const unbounded = nodes.filter(({ node }) => {
      if (node.type === 'array') return !(node.maxItems !== undefined && node.maxItems <= 32);
      const isFree = node.enum === undefined && node.const === undefined;
      return node.type === 'string' && isFree && !('maxLength' in node);
    });
    expect(unbounded.map(({ path }) => path)).toEqual([]);
  });

  it('has no field that accepts arbitrary subfields', () => {
    const open = nodes.filter(
      ({ node }) => node.properties !== undefined && node.additionalProperties !== false,
    );
    expect(open.map(({ path }) => path)).toEqual([]);
  });
});
