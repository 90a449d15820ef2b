import { describe, expect, it } from 'vitest';
import { KUBECTL_FLYBALL } from '../../../cli/kube/commands.ts';
import { flyball } from '../flyball.ts';

const OVERVIEW = await flyball(['--help-all']);

/** Every command that the overview lists, so that a new one is checked too. */
const COMMANDS = OVERVIEW.out.split('\nExit codes:')[0]?.match(/(?<=^ {2})[a-z][a-z-]*/gm) ?? [];

const CALLS = [
  ...COMMANDS.map((name) => [`flyball ${name}`, [name]] as const),
  ...KUBECTL_FLYBALL.commands.map(({ name }) => [`kubectl flyball ${name}`, ['kube', name]] as const),
];

/** A URL cannot be broken, so it may exceed the width if it has a line to itself. */
function tooLong(text: string): string[] {
  return text.split('\n').filter((line) => line.length > 80 && !/^ *\(?file:\S+$/.test(line));
}

describe('help', () => {
  it('lists all commands by purpose and the exit codes within 80 columns', async () => {
    expect(OVERVIEW.code).toBe(0);
    expect(OVERVIEW.out).toMatch(
      /^Govern agents:\n {2}always-on .*^ {2}usage .*^Write policies:\n.*^ {2}check .*^Exit codes:\n/ms,
    );
    expect(COMMANDS).toEqual(expect.arrayContaining(['serve', 'top', 'stop', 'control', 'completion']));
    expect(tooLong(OVERVIEW.out + (await flyball(['kube'])).out)).toEqual([]);
  });

  it("omits the Helm chart's commands when no command is given", async () => {
    const { out } = await flyball([]);
    expect(COMMANDS.filter((name) => !out.includes(`\n  ${name} `))).toEqual([
      'operator',
      'etcd-member',
      'relay',
    ]);
  });

  it('lists the settings that have only an environment variable', async () => {
    expect((await flyball(['serve', '--help-all'])).out).toMatch(
      /^Environment variables:.*^ {2}FLYBALL_PROVIDER_KEYS=/ms,
    );
  });

  it.each(CALLS)(
    '`%s --help-all` shows usage, examples and exit codes within 80 columns',
    async (called, words) => {
      const { code, out } = await flyball([...words, '--help-all']);
      expect([code, out.startsWith(`Usage: ${called} `), tooLong(out)]).toEqual([0, true, []]);
      expect(out).toMatch(/\nExamples:\n {2}# .*\nExit codes:\n {2}0 .*\n {2}2 .*\n {2}125 /s);
      expect(out, 'a Markdown link').not.toContain('](');
    },
  );

  it.each(CALLS)('`%s --help` fits on one screen and points to the full help', async (called, words) => {
    const { code, out } = await flyball([...words, '--help']);
    expect([code, tooLong(out)]).toEqual([0, []]);
    expect(out.trimEnd().split('\n').length).toBeLessThanOrEqual(50);
    expect(out).toContain(out.includes('\nCommon settings:') ? `${called} --help-all` : '\nExit codes:');
  });

  it.each([
    ['run', '--budget --plan-ceiling --calls-per-minute --deny-tools --policies --agent --open --join'],
    ['serve', '--policies --state --port --page-port --upstream --listen --control'],
  ])('lists the common flags of %s', async (name, flags) => {
    const { out } = await flyball(['help', name]);
    expect(out.match(/(?<=^ {2})--\S+/gm)?.join(' ')).toBe(flags);
  });

  it("lists a command's exit codes, and each flag with its default and environment variable", async () => {
    const [asked, named] = await Promise.all([
      flyball(['run', '--help-all']),
      flyball(['help', 'run', '--help-all']),
    ]);
    expect(asked.out).toBe(named.out);
    expect(asked.out).toContain('\n  127  COMMAND was not found\n');
    expect(asked.out).toMatch(
      /\n {2}--grace DURATION\n {6}Grace period for [^[]*\[default 10s, FLYBALL_GRACE]\n/,
    );
  });

  it('wraps a long example so that a shell still reads it as one command', async () => {
    const { out } = await flyball(['run', '--help-all']);
    expect(out).toContain(' \\\n');
    expect(out.replace(/ \\\n +/g, ' ')).toContain(
      '  flyball run --policies p.yaml --upstream openai=vllm+http://gpu:8000/v1 -- ./agent\n',
    );
  });

  it('prints the package version', async () => {
    expect((await flyball(['--version'])).out).toMatch(/^\d+\.\d+\.\d+\n$/);
  });
});
