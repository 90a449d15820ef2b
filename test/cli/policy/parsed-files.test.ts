import { resolve } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ParsedFiles } from '../../../cli/policy/parsed-files.ts';
import { parseInThisProcess } from '../../../cli/policy/policy-directory.ts';
import { type PolicyFile, parseGroup } from '../../../cli/policy/policy-yaml.ts';
import { readParseReply, toParseReply } from '../../../cli/policy-process/parse-reply.ts';
import { countSteps } from '../../count-steps.ts';
import { policyOf } from '../../sidecar/governed.ts';

function fileOf(name: string, policies: readonly string[], max = '5'): PolicyFile {
  const text = policyOf([`{name: l, per: [user], unit: Concurrency, max: ${max}}`]);
  return { name, text: policies.map((policy) => text.replace('test', policy)).join('---\n') };
}

function follow() {
  const names: string[] = [];
  const files = new ParsedFiles((groups, age) => {
    names.push(...groups.flat().map(({ name }) => name));
    return parseInThisProcess(groups, age);
  });
  return async (...all: PolicyFile[]) => ({ load: await files.load(all), parsed: names.splice(0) });
}

const [A, B, C] = [fileOf('a', ['a1', 'a2']), fileOf('b', ['b']), fileOf('c', ['c'])];

describe('reloaded files', () => {
  it('are parsed only if changed, with the same result as a full parse', async () => {
    const take = follow();
    await take(A, B, C);
    const edited = fileOf('b', ['b'], '6');
    const { load } = parseGroup([A, edited, C], 'stored');
    expect(await take(A, edited, C)).toMatchObject({ load, parsed: ['b'] });
    expect(await take(A, C)).toMatchObject({ load: parseGroup([A, C], 'stored').load, parsed: [] });
  });

  it('record their absolute path in each policy', async () => {
    const { load } = await follow()(A, B);
    expect(load).toMatchObject({ policies: ['a', 'a', 'b'].map((name) => ({ file: resolve(name) })) });
  });

  it.each(['5', 'many'])(
    'are checked for policy names that duplicate one in an unchanged file (max: %s)',
    async (max) => {
      const take = follow();
      await take(A, B, C);
      const twin = fileOf('c', ['a2'], max);
      const { load, parsed } = await take(A, B, twin);
      const together = parseGroup([A, B, twin], 'stored').load;
      expect(load.kind === 'broken' && load.problems).toEqual(
        together.kind === 'broken' && together.problems,
      );
      expect(JSON.stringify(load)).toContain('duplicates the name of the policy at a:');
      expect(parsed).not.toContain('b');
      expect((await take(B, fileOf('c', ['a2']))).load.kind).toBe('loaded');
    },
  );
});

it("reads the parser process's reply incrementally, even for one large file", () => {
  const names = Array.from({ length: 600 }, (_, i) => `p${i}`);
  const groups = [fileOf('a', names), fileOf('b', ['b'], 'many')].map((file) => parseGroup([file], 'stored'));
  const { steps, result } = countSteps(readParseReply(toParseReply(groups)));
  expect(result).toEqual(groups);
  expect(steps).toBeGreaterThan(2);
});
