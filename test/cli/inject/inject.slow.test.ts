import { execFile } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { injectYaml } from '../../../cli/inject/inject-yaml.ts';
import { decodeText } from '../../../lib/runtime/text-file.ts';
import { injectSidecar } from '../../../operator/inject/injection.ts';
import { injectionSettings, PLACE } from '../../operator/inject/settings.ts';
import { SAVED_FORMS } from '../../saved-forms.ts';
import { type Finished, FLYBALL } from '../flyball.ts';

const IMAGE = ['--sidecar-image', 'example.com/flyball:1'];
const CONTROL = ['--sidecar-control', 'https://flyball.flyball.svc:15590'];

function inject(words: readonly string[], input: string | Buffer): Promise<Finished> {
  return new Promise((resolve) => {
    const child = execFile(FLYBALL, ['inject', ...words], (error, out, err) =>
      resolve({ code: error === null ? 0 : Number(error.code), out, err }),
    );
    child.stdin?.end(input);
  });
}

const pod = (annotations: string): string =>
  `apiVersion: v1\nkind: Pod\nmetadata: {name: coder, annotations: {${annotations}}}\nspec: {containers: [{name: agent}]}\n`;

describe('flyball inject', () => {
  it('prints the workload with its sidecar and reports the injection separately', async () => {
    const { code, out, err } = await inject(['-f', '-', ...IMAGE, ...CONTROL], pod(''));
    expect([code, err]).toEqual([0, 'flyball inject: Pod coder: injected\n']);
    expect(out).toContain('image: example.com/flyball:1');
  });

  it('names a resource that it skips', async () => {
    const workflow = 'apiVersion: argoproj.io/v1alpha1\nkind: Workflow\nmetadata: {name: report}\n';
    const { code, out, err } = await inject(['-f', '-', ...IMAGE, ...CONTROL], workflow);
    expect([code, out]).toEqual([0, workflow]);
    expect(err).toContain('Workflow report: unchanged: no pod template found');
  });

  it.each(SAVED_FORMS)('accepts a file in %s', (_form, save) => {
    const read = (text: string) =>
      injectYaml(text, (found) => injectSidecar(found.pod, PLACE, injectionSettings()));
    const clean = `---\n${pod('note: ü')}`;
    expect(read(decodeText(save(clean)))).toEqual(read(clean));
  });

  // The YAML library's own duplicate key check would take minutes.
  it('detects a single duplicate among 60,000 keys', () => {
    const keys = Array.from({ length: 60_000 }, (_, i) => `  k${i}: x\n`).join('');
    const read = injectYaml(`data:\n${keys}  k7: y\n`, (found) =>
      injectSidecar(found.pod, PLACE, injectionSettings()),
    );
    expect(read).toEqual({ kind: 'invalid', problems: ['Map keys must be unique at line 60002, column 3'] });
  });

  it('accepts UTF-16 input and API server list objects, and warns about an invisible character', async () => {
    const list =
      'apiVersion: v1\nkind: PodList\nitems:\n- {metadata: {name: a\u200b}, spec: {containers: [{name: b}]}}\n';
    const { code, err } = await inject(
      ['-f', '-', ...IMAGE, ...CONTROL],
      Buffer.from(`\ufeff${list}`, 'utf16le'),
    );
    expect(code).toBe(0);
    expect(err).toMatch(/warning: line 4 has the invisible character U\+200B.*\n.*Pod a: injected/);
  });

  it.each([
    {
      what: 'an alias without its anchor',
      ends: [1, 'the document at line 1: '],
      words: [...IMAGE, ...CONTROL],
      input: pod('a: *b'),
    },
    {
      what: 'an annotation that is not valid',
      ends: [1, 'Pod coder: rejected'],
      words: [...IMAGE, ...CONTROL],
      input: pod('flyball.dev/agent: "a b"'),
    },
    { what: 'invalid YAML', ends: [1, 'at line 1'], words: [...IMAGE, ...CONTROL], input: '{' },
    { what: 'a missing image', ends: [2, '`kubectl flyball inject`'], words: CONTROL, input: pod('') },
    {
      what: 'a control plane that is not encrypted',
      ends: [2, 'https://'],
      words: [...IMAGE, '--sidecar-control', 'http://flyball:1'],
      input: pod(''),
    },
  ])('writes nothing for $what', async ({ ends: [code, text], words, input }) => {
    const finished = await inject(['-f', '-', ...words], input);
    expect([finished.code, finished.out]).toEqual([code, '']);
    expect(finished.err).toContain(text);
  });
});
