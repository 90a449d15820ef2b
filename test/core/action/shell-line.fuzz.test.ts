import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { actionsOfRuns } from '../../../core/action/shell-actions.ts';
import { readShellLine } from '../../../core/action/shell-line.ts';
import { programsOfLine } from '../../../core/action/shell-programs.ts';

const PIECES = [
  ...' \t\r\n;&|()<>\'"`\\#$={}',
  '$(',
  '<<',
  ...['<<-', '${', '$((', '[[ a =~ ', 'case a in ', ';;', 'trap '],
  'E',
  'rm',
  'sh -c ',
  'eval ',
  'sudo ',
  'find -exec ',
];
const text = fc.string({
  unit: fc.oneof(fc.constantFrom(...PIECES), fc.string({ maxLength: 2 })),
  size: 'medium',
});

describe('shell command parsing', () => {
  it('finds the first command regardless of what follows', async () => {
    await fc.assert(
      fc.property(text, (rest) => actionsOfRuns(programsOfLine(`rm a;${rest}`)).includes('DeleteFiles')),
    );
  });

  it.each([
    ['single', (word: string) => `'${word.replaceAll("'", "'\\''")}'`],
    ['double', (word: string) => `"${word.replaceAll(/["$`\\]/g, '\\$&')}"`],
  ])('round-trips any word in %s quotes without treating it as a command', async (_name, quote) => {
    await fc.assert(
      fc.property(fc.array(text, { minLength: 1 }), (words) => {
        expect(readShellLine(words.map(quote).join(' '))).toMatchObject([{ words, inputs: [] }]);
      }),
    );
  });
});
