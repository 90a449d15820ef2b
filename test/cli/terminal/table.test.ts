import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { PLAIN } from '../../../cli/command/output-style.ts';
import { enterAlternateScreen } from '../../../cli/terminal/screen.ts';
import { tableLines } from '../../../cli/terminal/table.ts';

const SHAPE = { head: ['agent', 'model', 'input tokens', 'USD', 'last reason'], words: 2, lastWords: 1 };
const ROWS = [
  ['coder', 'gpt-5-mini', '1234', '0.42', 'STOPPED'],
  ['total', '', '1234', '0.42', ''],
];

describe('a table that is too wide', () => {
  it('wraps its header first', () => {
    expect(tableLines(SHAPE, ROWS, { ...PLAIN, columns: 40 })).toEqual([
      '                    input        last',
      'agent  model       tokens   USD  reason',
      '-----  ----------  ------  ----  -------',
      'coder  gpt-5-mini    1234  0.42  STOPPED',
      'total                1234  0.42',
    ]);
  });

  it('moves text below its row if wrapping the header is not enough, and keeps numbers in their columns', () => {
    expect(tableLines(SHAPE, ROWS, { ...PLAIN, columns: 30 })).toEqual([
      'agent  input tokens   USD',
      '-----  ------------  ----',
      'coder          1234  0.42',
      '  model: gpt-5-mini',
      '  last reason: STOPPED',
      'total          1234  0.42',
    ]);
  });

  it('puts a long first cell on its own line', () => {
    const rows = [
      ['m'.repeat(29), '1.00'],
      ['short', '2.00'],
    ];
    expect(
      tableLines({ head: ['model', 'USD'], words: 1 }, rows, { ...PLAIN, columns: 30 }).slice(2),
    ).toEqual(['m'.repeat(29), '1.00'.padStart(30), `short${'2.00'.padStart(25)}`]);
  });

  it('fits any width without dropping cells', () => {
    const row = fc.array(fc.stringMatching(/^[a-z0-9 ]{0,120}$/, { size: 'max' }), {
      minLength: 5,
      maxLength: 5,
    });
    fc.assert(
      fc.property(fc.array(row, { maxLength: 4 }), fc.integer({ min: 20, max: 200 }), (rows, columns) => {
        const lines = tableLines(SHAPE, rows, { ...PLAIN, columns });
        expect(lines.filter(({ length }) => length > columns)).toEqual([]);
        const shown = lines.join('').replaceAll(' ', '');
        expect(rows.flat().filter((cell) => !shown.includes(cell.replaceAll(' ', '')))).toEqual([]);
      }),
    );
  });
});

it('the live view wraps long lines and does not clip full-width ones', () => {
  const written: string[] = [];
  const screen = enterAlternateScreen({
    out: (text) => written.push(text),
    size: () => ({ columns: 7, rows: 2 }),
  });
  screen.show(['one two three four']);
  expect(written.at(-1)).toBe('\u001b[Hone two\r\nthree\u001b[K');
});
