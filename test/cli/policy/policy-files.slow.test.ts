// Policy files in the forms that editors save. test/operator/kube/api-server/inject-yaml.system.test.ts compares the
// YAML with kubectl's.

import { mkdirSync, symlinkSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { createPolicyDirectory, readPolicyFiles } from '../../../cli/policy/policy-directory.ts';
import type { PolicyLoad } from '../../../core/policy/policy-source.ts';
import type { Folder } from '../../folder.ts';
import { SAVED_FORMS } from '../../saved-forms.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball } from '../flyball.ts';

const policy = (rate = 'limit: 8, window: 1m', name = 'a'): string => `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ${name}}
spec:
  limits:
  - {name: calls, unit: Requests, rates: [{${rate}}]}
`;
const [A, B] = [policy(), policy(undefined, 'b')];
const json = (name: string): object => ({
  apiVersion: 'flyball.dev/v1alpha1',
  kind: 'RateLimitPolicy',
  metadata: { name },
  spec: { limits: [{ name: 'calls', unit: 'Requests', rates: [{ limit: 8, window: '1m' }] }] },
});
const item = (text: string): string => `- ${text.trimEnd().replaceAll('\n', '\n  ')}\n`;

function summarise(load: PolicyLoad, { path }: Folder) {
  const short = (line: string): string => line.replaceAll(`${path}/`, '').replace(path, '.');
  return {
    documents: load.kind === 'loaded' ? load.documents.map((document) => JSON.parse(document)) : [],
    problems: load.kind === 'broken' ? load.problems.map((one) => short(`${one.where}: ${one.message}`)) : [],
    warnings: (load.warnings ?? []).map(short),
  };
}

/** The results of `check` and `run` for a policy file. */
async function read(text: string | Buffer) {
  const folder = folderOf({ 'a.yaml': text });
  return {
    checked: summarise(await readPolicyFiles(folder.path), folder),
    loaded: summarise(await createPolicyDirectory(folder.path).load(), folder),
  };
}

describe('a policy file parses to the same policies', () => {
  const clean = { documents: [json('a'), json('b')], problems: [], warnings: [] };

  it.each(SAVED_FORMS)('in %s', async (_form, save) => {
    expect(await read(save(`# Grüße\n${A}---\n${B}`))).toEqual({ checked: clean, loaded: clean });
  });

  it.each([
    ['--- at both ends', `---\n${A}---\n${B}---\n`],
    ['documents that have only comments', `# one\n---\n# two\n---\n${A}---\nnull\n---\n${B}...\n`],
    ['kind: List', `apiVersion: v1\nkind: List\nitems:\n${item(A)}${item(B)}`],
    [
      'an API server list object',
      `apiVersion: flyball.dev/v1alpha1\nkind: RateLimitPolicyList\nitems:\n${item(A.slice(A.indexOf('meta')))}${item(B)}`,
    ],
    ['JSON on two lines', `${JSON.stringify(json('a'))}\n${JSON.stringify(json('b'))}\n`],
    [
      'concatenated JSON documents',
      ['a', 'b'].map((name) => `\ufeff${JSON.stringify(json(name), null, '\t')}`).join(''),
    ],
    ['a merge key', `${policy('<<: {limit: 1, window: 1m}, limit: 8')}---\n${B}`],
    ['YAML 1.1 numbers', `${policy('limit: 0b1_000, window: 1m')}---\n${B}`],
    ['invisible characters in a comment', `# a\u00a0b\u200b\n${A}---\n${B}`],
  ])('with %s', async (_what, text) => {
    expect(await read(text)).toEqual({ checked: clean, loaded: clean });
  });

  it('with `yes` in place of `true`', async () => {
    const strict = (word: string) => read(policy(`limit: 8, window: 1m, strict: ${word}`));
    expect(await strict('yes')).toEqual(await strict('true'));
  });
});

describe('legacy syntax keeps its meaning, and check suggests a fix', () => {
  const tools = (list: string): string => `${A}  restrictedTools: [${list}]\n`;

  it.each([
    [
      policy('limit: 010, window: 1m'),
      '"limit":10',
      /^a\.yaml:6: kubectl parses 010 as 8, .* write 10 or 8$/,
    ],
    [policy(undefined, 'no'), '"name":"no"', /^a\.yaml:3: kubectl parses no as false, .* write "no"$/],
    [tools('1_0'), '["1_0"]', /^a\.yaml:7: kubectl parses 1_0 as 10, .* write "1_0"$/],
    [`${policy('limit: 010, window: 1m')}---\n`, '"limit":10', /^a\.yaml:6: kubectl parses 010/],
    [`${A}# old\r  mode: Shadow\n`, '"1m"}]}]}}', /^a\.yaml:7: kubectl parses this file differently/],
    [`%YAML 1.1\n---\n${policy('limit: 1:30, window: 1m')}`, '"limit":90', /^a\.yaml:8: .* write 90$/],
    [tools('"drop\u200b_*"'), 'drop\u200b_*', /^a\.yaml:7: has .* U\+200B \(zero-width space\): remove it$/],
    [Buffer.from(tools('lösche'), 'latin1'), 'l\ufffdsche', /^a\.yaml:7: has bytes that are not UTF-8/],
  ])('case %#', async (text, meaning, problem) => {
    const { checked, loaded } = await read(text);
    expect(checked.problems).toEqual([expect.stringMatching(problem)]);
    expect(JSON.stringify(loaded.documents)).toContain(meaning);
    expect(loaded.warnings).toContainEqual(
      expect.stringContaining(`${checked.problems[0]}; until this is fixed, `),
    );
  });
});

describe('a valid file gets a warning', () => {
  it.each([
    [policy('limit: 010, window: 1m, strict: no'), /^a\.yaml:6: 010 is parsed as octal.* equals 8/],
    [
      policy('limit: 5, <<: {limit: 8, window: 1m}'),
      /^a\.yaml:6: .*<< overrides the preceding fields \["limit"\]/,
    ],
    [Buffer.from(`${A}# Grüße\n`, 'latin1'), /^a\.yaml:7: has bytes that are not UTF-8/],
  ])('case %#', async (text, warning) => {
    const { checked } = await read(text);
    expect(checked.documents[0].spec.limits[0].rates[0].limit).toBe(8);
    expect(checked.warnings).toEqual([expect.stringMatching(warning)]);
  });
});

describe('a single-line error explains the cause', () => {
  const PNG = Buffer.from('89504e470d0a1a0a0000000d49484452', 'hex');

  it.each([
    ['a no-break space', A.replace('unit: ', 'unit:\u00a0'), /^a\.yaml:6: has .*U\+00A0 \(no-break space\)/],
    [
      'indentation pasted from a web page',
      A.replaceAll('  ', '\u00a0\u00a0'),
      /^a\.yaml:5: has .*U\+00A0.*3 more/,
    ],
    ['a byte order mark inside a line', `${A.trimEnd()}\ufeff---\n${B}`, /^a\.yaml:6: has .*byte order mark/],
    [
      'UTF-16 appended to UTF-8',
      Buffer.concat([Buffer.from(A), Buffer.from('a: 1', 'utf16le')]),
      /:7: has NUL bytes/,
    ],
    ['files concatenated without ---', A + B, /^a\.yaml:7: .*add a --- line before it/],
    [
      'a word that YAML reads as a boolean',
      policy('limit: 8, window: 1m, strict: no', 'on'),
      /:3: .*for a string, write "on"/,
    ],
    ['a merge key whose value is a number', policy('<<: 8'), /^a\.yaml:6: .*<< must be a map/],
    [
      'a list item',
      `kind: List\nitems:\n${item(A)}${item(policy('limit: 8, window: 1x', 'b'))}`,
      /^a\.yaml:14: /,
    ],
    [
      'truncated JSON',
      `${JSON.stringify(json('a'))}\n{"kind": "RateLimitPolicy"`,
      /^a\.yaml:2: is not valid/,
    ],
    [
      'other resources',
      `${A}---\nkind: Service\n---\nkind: Pod\n`,
      /:8: is not a policy \(the first of 2.*"Service"/,
    ],
    [
      'settings',
      '{"name": "x", "version": "1", "private": true}',
      /^a\.yaml:1: is not a policy: it has no kind/,
    ],
    ['an empty list', 'apiVersion: v1\nkind: List\nitems: []\n', /^a\.yaml: contains no policies/],
    ['a code fence', `\`\`\`yaml\n${A}\`\`\`\n`, /^a\.yaml:1: .*Markdown code fence/],
    ['a merge conflict', `<<<<<<< HEAD\n${A}=======\n${B}>>>>>>> b\n`, /^a\.yaml:1: .*git merge conflict/],
    ['typographic dashes', 'kind: x\nl:\n  – a: 1\n    b: 2\n', /^a\.yaml:3: .*typographic dash/],
    [
      'a --- separator replaced by a typographic dash',
      'kind: x\n—\nspec: y\n',
      /^a\.yaml:2: .*typographic dash/,
    ],
    ['a full-width colon', 'kind: x\nunit： USD\nspec: y\n', /^a\.yaml:2: .*full-width colon/],
    ['an image file', PNG, /^a\.yaml:1: is not a policy: it is not a text file/],
    ['a README', `# Flyball\n\n${'a: b: c\n'.repeat(20)}`, /^a\.yaml:3: is not valid YAML/],
    ['100,000 tags', `kind: RateLimitPolicy\nx: [${'!a ,'.repeat(100_000)}]`, /^a\.yaml:2: .*must be quoted/],
  ])('for %s', async (_what, text, problem) => {
    expect((await readPolicyFilesOf(text)).problems).toEqual([expect.stringMatching(problem)]);
  });

  async function readPolicyFilesOf(text: string | Buffer) {
    const folder = folderOf({ 'a.yaml': text });
    return summarise(await readPolicyFiles(folder.path), folder);
  }
});

describe('loading a directory', () => {
  it('reports skipped files, even if there are no others', async () => {
    const folder = folderOf({ 'b.YAML': B, 'c.yaml.txt': B, 'README.md': '', 'd.yaml.bak': B });
    for (const name of ['team', '..data']) mkdirSync(folder.pathOf(name));
    symlinkSync('..data', folder.pathOf('linked'));
    const warnings = [
      expect.stringMatching(/^\.: b\.YAML, c\.yaml\.txt were skipped: file names must end in/),
      expect.stringMatching(/^\.: linked\/, team\/ were skipped: subfolders/),
    ];
    expect(summarise(await readPolicyFiles(folder.path), folder).warnings).toEqual(warnings);
    folder.write('a.yaml', A);
    const load = await createPolicyDirectory(folder.path).load();
    expect(summarise(load, folder)).toEqual({ documents: [json('a')], problems: [], warnings });
  });

  it('prints one line for each file that is not a policy', async () => {
    const folder = folderOf({
      'a.yaml': A,
      'big.json': ' '.repeat(2 ** 20 + 1),
      'kustomization.yaml': 'resources: []',
    });
    expect(summarise(await readPolicyFiles(folder.path), folder).problems).toEqual([
      expect.stringContaining('big.json is larger than'),
      expect.stringContaining('kustomization.yaml:1: is not a policy'),
    ]);
  });
});

it('run loads every --policies path and deduplicates files', async () => {
  const [one, two] = [
    folderOf({ 'a,1.yaml': A }),
    folderOf({ 'b.yaml': policy('limit: 010, window: 1m', 'b') }),
  ];
  const paths = [one.pathOf('a,1.yaml'), one.path, two.path].flatMap((path) => ['--policies', path]);
  const agent = 'fetch(process.env.FLYBALL_URL + "/v1/limits").then((r) => r.text()).then(console.log)';
  const end = await flyball(['run', ...paths, '--port', '0', '--', process.execPath, '-e', agent]);
  expect(end.err).toMatch(
    /warning: .*b\.yaml:6: kubectl parses 010 as 8.*until this is fixed, it is treated as 10/,
  );
  expect(JSON.parse(end.out).limits).toMatchObject([{ quota: 8 }, { quota: 10 }]);
});
