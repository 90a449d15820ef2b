import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { PLAIN } from '../../../cli/command/output-style.ts';
import { toBanner, toPinnedRows } from '../../../cli/terminal/banner.ts';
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

  it('fits any width without dropping cells', async () => {
    const row = fc.array(fc.stringMatching(/^[a-z0-9 ]{0,120}$/, { size: 'max' }), {
      minLength: 5,
      maxLength: 5,
    });
    await fc.assert(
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

describe('text whose width differs from its length', () => {
  it('stays in its column', () => {
    const rows = ['経理担当', 'ok✅', 'cafe\u0301', '𝔞'].map((name) => [name, '1']);
    expect(tableLines({ head: ['agent', 'USD'], words: 1 }, rows)).toEqual([
      'agent     USD',
      '--------  ---',
      '経理担当    1',
      'ok✅        1',
      'cafe\u0301        1',
      '𝔞           1',
    ]);
  });

  it.each([
    [6, '経理担\r\n当 a\x1b[K'],
    [1, '経\r\n理\r\n担\r\n当\r\na'],
  ])('is wrapped on a screen of %i columns', (columns, drawn) => {
    const written: string[] = [];
    const out = (text: string): void => void written.push(text);
    enterAlternateScreen({ out, size: () => ({ columns, rows: 9 }) }).show(['経理担当 a']);
    expect(written.at(-1)).toBe(`\x1b[H${drawn}\r\n\x1b[J`);
  });

  it('fills a banner without overflowing it', () => {
    const rows = toPinnedRows(['経理担当の予算を超過'], 7);
    expect(rows).toEqual(['経理担', '当の予…']);
    expect(toBanner(rows, 7, 0)).toContain('\x1b[1;1H経理担 \x1b[2;1H当の予…\x1b8');
  });
});
