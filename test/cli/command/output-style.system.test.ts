import { describe, expect, it } from 'vitest';
import { outStyle } from '../../../cli/command/output-style.ts';
import { flyball, startOnTerminal } from '../flyball.ts';

const ESCAPE = '\u001b[';
const COLORED = { NO_COLOR: '', TERM: 'xterm' };

function styleOf(columns: number | undefined, env: NodeJS.ProcessEnv) {
  return outStyle({ env, size: () => (columns === undefined ? undefined : { columns, rows: 24 }) });
}

describe('colour output', () => {
  it.each([
    [80, { TERM: 'xterm' }, true],
    [80, { TERM: 'xterm', NO_COLOR: '' }, true],
    [80, { TERM: 'xterm', NO_COLOR: '1', FORCE_COLOR: '1' }, false],
    [80, { TERM: 'xterm', FORCE_COLOR: '0' }, false],
    [80, { TERM: 'dumb' }, false],
    [80, {}, false],
    [undefined, { TERM: 'xterm' }, false],
    [undefined, { TERM: 'dumb', FORCE_COLOR: '1' }, true],
  ])('with terminal width %s and environment %j, is enabled: %s', (columns, env, isColored) => {
    expect(styleOf(columns, env).paint('red', 'a').includes(ESCAPE)).toBe(isColored);
  });

  it('is enabled on a terminal and disabled in a pipe', async () => {
    const [screen, pipe] = await Promise.all([
      startOnTerminal(['prices', 'gpt-5'], COLORED).finished,
      flyball(['prices', 'gpt-5'], { env: COLORED }),
    ]);
    expect([screen.out.startsWith(`${ESCAPE}1mgpt-5 `), pipe.out.includes(ESCAPE)]).toEqual([true, false]);
  });

  it('applies to the message prefix, not to user text', async () => {
    const { out } = await startOnTerminal(['prices', '--flyball:'], COLORED).finished;
    expect(out).toContain(`${ESCAPE}31mflyball prices:${ESCAPE}39m unknown flag --flyball:\r\n`);
  });

  it('is never used in JSON output', async () => {
    const { out } = await flyball(['prices', 'gpt-5', '--json'], { env: { NO_COLOR: '', FORCE_COLOR: '1' } });
    expect(JSON.parse(out)).toMatchObject({ model: 'gpt-5' });
  });
});

describe('table width', () => {
  it.each([
    [100, { COLUMNS: '60' }, 100],
    [0, {}, 80],
    [3, {}, 20],
    [undefined, {}, Number.POSITIVE_INFINITY],
    [undefined, { COLUMNS: 'wide' }, Number.POSITIVE_INFINITY],
    [undefined, { COLUMNS: '60' }, 60],
  ])('with terminal width %s and environment %j, is %d columns', (columns, env, width) => {
    expect(styleOf(columns, env).columns).toBe(width);
  });

  it.each([
    [['prices']],
    [['simulate', `${import.meta.dirname}/../../../examples/policies/budget.yaml`, '--runaway']],
  ])('fits the terminal without dropping any words in the output of %j', async (words) => {
    const [screen, pipe] = await Promise.all([startOnTerminal(words, {}).finished, flyball(words)]);
    const widthOf = (text: string) => Math.max(...text.split(/\r?\n/).map(({ length }) => length));
    expect([widthOf(screen.out) <= 80, widthOf(pipe.out) > 80]).toEqual([true, true]);
    const shown = new Set(screen.out.split(/:?\s+/));
    expect(pipe.out.split(/:?\s+/).filter((word) => !shown.has(word) && !/^-+$/.test(word))).toEqual([]);
  });
});
