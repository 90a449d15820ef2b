import { expect, it } from 'vitest';
import { DrawnTerminal } from '../../../cli/terminal/drawn-terminal.ts';

it('nothing is written into a screen that a command began to draw just after the last text', () => {
  const written: string[] = [];
  const terminal = new DrawnTerminal(
    (text) => written.push(text),
    () => written.length > 0,
  );
  terminal.say('first');
  terminal.say('second');
  expect(written).toEqual(['first']);
  terminal.end();
  expect(written).toEqual(['first', 'second']);
});
