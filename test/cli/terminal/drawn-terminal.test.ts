import { expect, it } from 'vitest';
import { DrawnTerminal } from '../../../cli/terminal/drawn-terminal.ts';

it('prints nothing over a command that switched to full-screen mode just after the last message', () => {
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
