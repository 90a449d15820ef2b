import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { init } from '../../cli/init/command.ts';
import { readPolicyFiles } from '../../cli/policy/policy-directory.ts';
import { folderOf, temporaryFolder } from '../temporary-folder.ts';
import { FLYBALL, flyball } from './flyball.ts';
import { invoke } from './invoke.ts';

const EXAMPLE = join(import.meta.dirname, '../../examples/policies/risky-tools.yaml');

const initOnTerminal = (words: string, input: string) =>
  flyball(['-qec', `'${FLYBALL}' init ${words}`, '/dev/null'], { file: 'script', input });

const policyWith = (micros: number, calls: number, restrictedTools: readonly string[]) => ({
  warnings: [],
  policies: [
    {
      limits: [{ bound: { limit: micros } }, { bound: { rates: [{ limit: calls, strict: true }] } }],
      restrictedTools,
    },
  ],
});

it('writes the defaults when there is no terminal', async () => {
  const path = `${temporaryFolder()}/new/policies`;
  expect(await invoke(init, [path])).toMatchObject({ code: 0, err: '' });
  expect(await readPolicyFiles(path)).toMatchObject(policyWith(5e6, 60, []));
});

it('prompts on a terminal for values not set by flags, and again after invalid input', async () => {
  const path = temporaryFolder();
  const { out } = await initOnTerminal(`'${path}' --calls-per-minute 7`, 'lots\n$2.50\nno, delete_*\n');
  expect(out.match(/Dollars per day/g)).toHaveLength(2);
  expect(out).not.toContain('Model calls');
  expect(await readPolicyFiles(path)).toMatchObject(policyWith(2.5e6, 7, ['no', 'delete_*']));
});

it('does not overwrite files or follow symlinks', async () => {
  const folder = folderOf({ 'limits.yaml': 'mine' });
  symlinkSync(folder.pathOf('elsewhere'), folder.pathOf('link.yaml'));
  expect(await invoke(init, [folder.path])).toMatchObject({
    code: 1,
    err: expect.stringContaining('exists'),
  });
  expect((await invoke(init, [folder.pathOf('link.yaml')])).code).toBe(1);
  expect(readFileSync(folder.pathOf('limits.yaml'), 'utf8')).toBe('mine');
  expect(existsSync(folder.pathOf('elsewhere'))).toBe(false);
});

it.each(['limits.json', 'limits.YAML'])(
  'rejects the file name %s instead of treating it as a folder',
  async (name) => {
    const path = folderOf().pathOf(name);
    expect(await invoke(init, [path])).toMatchObject({ code: 2, err: expect.stringContaining('.yaml') });
    expect(existsSync(path)).toBe(false);
  },
);

it('reports an invalid flag and writes nothing', async () => {
  const folder = folderOf();
  const end = await invoke(init, [folder.path, '--calls-per-minute', '10K']);
  expect(end).toMatchObject({ code: 2, err: expect.stringMatching(/--calls-per-minute: .*10k/) });
  expect(existsSync(folder.pathOf('limits.yaml'))).toBe(false);
});

it('points editors to the schema, and the user to the policy for risky tools', async () => {
  const folder = folderOf();
  const { out } = await invoke(init, [folder.path]);
  const [, schema = ''] =
    /^# yaml-language-server: \$schema=(.+)/.exec(readFileSync(folder.pathOf('limits.yaml'), 'utf8')) ?? [];
  expect(JSON.parse(readFileSync(new URL(schema), 'utf8')).title).toBe('Flyball policies');
  expect(out).toContain(`flyball init ${folder.path} --ask`);
});

it.each([
  ['+ask, rm\nhttps://a.test/$&\nAcme.test, b.test\n', ['rm'], ['acme.test', 'b.test']],
  ['+ask\n\n', [], undefined],
  ['task Ask\n\n', ['task'], undefined],
  ['yes\n\n', [], undefined],
])('adds the example policy for risky tools after the input %j', async (input, denied, knownDomains) => {
  const file = folderOf().pathOf('risky-tools.yaml');
  await initOnTerminal(`'${file}'`, `\n\n${input}`);
  expect(await readPolicyFiles(file)).toMatchObject({
    warnings: [],
    policies: [{ restrictedTools: denied }, {}],
  });
  const specsOf = (path: string) =>
    parseAllDocuments(readFileSync(path, 'utf8')).map((each) => each.toJS().spec);
  expect(specsOf(file)[1]).toEqual({ ...specsOf(EXAMPLE)[0], knownDomains });
});

it.each([
  ['', 3],
  ['--daily-usd 5 --calls-per-minute 60 --deny-tools none', 0],
])('the offer adds no prompt and no rule unless it is accepted: init %s', async (flags, prompts) => {
  const path = temporaryFolder();
  const { out } = await initOnTerminal(`'${path}' ${flags}`, '\n'.repeat(prompts));
  expect(out.match(/\]: /g) ?? []).toHaveLength(prompts);
  expect(out.includes('+ask')).toBe(prompts > 0);
  expect(await readPolicyFiles(path)).toMatchObject(policyWith(5e6, 60, []));
});

it('rejects +ask in a flag instead of denying a tool of that name', async () => {
  const end = await invoke(init, [temporaryFolder(), '--deny-tools', '+ask']);
  expect(end).toMatchObject({ code: 2, err: expect.stringContaining('only at the prompt') });
});

it('warns if a flag denies a tool named ask', async () => {
  expect((await invoke(init, [temporaryFolder(), '--deny-tools', 'ask'])).err).toContain('use --ask');
});

it.each([[[['--ask']]], [[[], ['--ask']]]])(
  'adds the rules against prompt injection once: %j',
  async (runs) => {
    const path = temporaryFolder();
    for (const flags of runs) expect((await invoke(init, [path, ...flags])).code).toBe(0);
    expect(await invoke(init, [path, '--ask'])).toMatchObject({
      code: 1,
      err: expect.stringContaining('already has'),
    });
    expect(await readPolicyFiles(path)).toMatchObject({
      policies: [{ name: 'limits' }, { name: 'limits-risky-tools' }],
    });
  },
);
