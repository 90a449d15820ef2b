import { afterEach, describe, expect, it } from 'vitest';
import { createPolicyDirectory, readPolicyFiles } from '../../../cli/policy/policy-directory.ts';
import type { PolicyLoad } from '../../../core/policy/policy-source.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';

const LIMIT = '{name: calls, unit: Requests, rates: [{limit: 10, window: 1m}]}';

let folder: Folder;
afterEach(() => folder.remove());

async function problemsOf(files: Readonly<Record<string, string>>): Promise<readonly string[]> {
  folder = createFolder(files);
  const load: PolicyLoad = await readPolicyFiles(folder.path);
  if (load.kind === 'loaded') return [];
  return load.problems.map(({ where, message }) => `${where.slice(folder.path.length + 1)} ${message}`);
}

it('loaded policies include their source as JSON', async () => {
  folder = createFolder({
    'a.yaml': `${policyOf([LIMIT])}---\n${policyOf([LIMIT]).replace('test', 'other')}`,
  });
  const load = await readPolicyFiles(folder.path);
  if (load.kind === 'broken') throw new Error('broken');
  const written = load.documents.map((document) => JSON.parse(document).metadata.name);
  expect(written).toEqual(load.policies.map(({ name }) => name));
  expect(written).toEqual(['test', 'other']);
});

describe('policy file validation', () => {
  it.each([
    [
      '  restrictedTools: [*_delete]\n',
      'is not valid YAML: *_delete refers to an undefined anchor; a string that begins with "*" must be quoted: "*_delete"',
    ],
    ['  restrictedTools: [*]\n', 'a string that begins with "*" must be quoted: "*"'],
  ])('reports the line and the text to quote for %j', async (rest, message) => {
    const [problem, ...others] = await problemsOf({ 'tools.yaml': policyOf([LIMIT], rest) });
    expect(others).toEqual([]);
    expect(problem?.startsWith('tools.yaml:7 ')).toBe(true);
    expect(problem).toContain(message);
  });

  it.each([
    '!call.args.to.endsWith("@example.com")',
    '!has(call.args.x) || true',
    '! has(call.args.x)',
    '!has(call.args.x) && has(call.args.y)',
    '!has(call.args.x)',
    '!!has(call.args.x)',
  ])('suggests quoting `when: %s`, because YAML would drop the negation', async (when) => {
    const rest = `  restrictedCalls:\n  - tools: [send]\n    when: ${when}\n`;
    expect(await problemsOf({ 'tools.yaml': policyOf([LIMIT], rest) })).toEqual([
      expect.stringMatching(/^tools\.yaml:9 .*a string that begins with "!" must be quoted, as in '!/),
    ]);
  });

  it.each([
    [
      '! has(call.args.x)',
      {
        warnings: [
          expect.stringMatching(
            /a\.yaml:7: .* must be quoted.* the "!" and the characters attached to it are ignored/,
          ),
        ],
      },
    ],
    ['!has(call.args.x)', { problems: [{ message: expect.stringContaining('must be quoted') }] }],
  ])(
    'accepts `when: %s` with a warning only in an active policy that an older version accepted',
    async (when, expected) => {
      const rest = `  restrictedCalls: [{tools: [send], when: ${when} }]\n`;
      folder = createFolder({ 'a.yaml': policyOf([LIMIT], rest) });
      expect(await createPolicyDirectory(folder.path).load()).toMatchObject(expected);
    },
  );

  it('accepts standard YAML type tags', async () => {
    const policy = policyOf([LIMIT.replace('10', '!!int "10"')], '  restrictedTools: !!seq [!!str 5]\n');
    expect(await problemsOf({ 'a.yaml': policy })).toEqual([]);
  });

  it('reports the file and line of the other policy with the same name', async () => {
    const policy = policyOf([LIMIT]);
    expect(await problemsOf({ 'a.yaml': `# The first.\n${policy}`, 'b.yaml': policy })).toEqual([
      expect.stringMatching(
        /^b\.yaml:3 duplicates the name of the policy at .*a\.yaml:4: policy names must be unique/,
      ),
    ]);
  });

  it('rejects excessive alias expansion', async () => {
    const names = ['a', 'b', 'c', 'd', 'e'];
    const lines = names.map(
      (name, i) =>
        `${name}: &${name} [${Array(9)
          .fill(i === 0 ? 'x' : `*${names[i - 1]}`)
          .join(',')}]\n`,
    );
    expect(await problemsOf({ 'bomb.yaml': lines.join('') })).toEqual([
      expect.stringContaining('aliases expand to more than'),
    ]);
  });

  it('accepts an alias with a matching anchor', async () => {
    const tools = '  restrictedTools: [&t "x"]\n  allowedTools: [*t]\n';
    expect(await problemsOf({ 'a.yaml': policyOf([LIMIT], tools) })).toEqual([]);
  });

  it('reports each duplicate key in a map', async () => {
    expect(
      await problemsOf({ 'a.yaml': `${policyOf([LIMIT])}kind: Other\nx: {a: 1, b: {a: 1}, a: 2}\n` }),
    ).toEqual([
      expect.stringMatching(/^a\.yaml:7 is not valid YAML: Map keys must be unique/),
      expect.stringMatching(/^a\.yaml:8 is not valid YAML: Map keys must be unique/),
    ]);
  });

  // A quadratic check would block the process for minutes.
  it.each([
    ['keys', (i: number) => `${i === 0 ? 'spec' : `k${i}`}: x\n`, 'more than 20000 values'],
    ['aliases', (i: number) => `- &a${i} x\n- *a${i}\n`, 'more than 1000 aliases'],
  ])('finds the problem in a large file that consists of %s', async (_, lineOf, message) => {
    const lines = Array.from({ length: 40_000 }, (_, i) => lineOf(i));
    expect((await problemsOf({ 'a.yaml': lines.join('') }))[0]).toContain(message);
  });
});
