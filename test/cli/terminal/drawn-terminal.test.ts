import { expect, it, onTestFinished, vi } from 'vitest';
import { DrawnTerminal } from '../../../cli/terminal/drawn-terminal.ts';

function open(isDrawn: (written: readonly string[]) => boolean) {
  const written: string[] = [];
  const screen = { env: {}, err: (text: string) => void written.push(text), errColumns: () => 20 };
  const terminal = new DrawnTerminal(screen, () => isDrawn(written));
  onTestFinished(() => terminal.end());
  return { terminal, written };
}

it('prints nothing over a command that switched to full-screen mode just after the last message', () => {
  const { terminal, written } = open(({ length }) => length > 0);
  terminal.say('first');
  terminal.say('second');
  expect(written).toEqual(['first']);
  terminal.end();
  expect(written).toEqual(['first', 'second']);
});

it('draws a warning over the top rows without moving the cursor, and strips its control characters', () => {
  const { terminal, written } = open(() => true);
  terminal.flash('the budget is\nalmost \x1b\x07used up\n', 'warn');
  terminal.end();
  expect(written).toEqual([
    '\x1b7\x1b[0;7m\x1b[1;1Hthe budget is       \x1b[2;1Halmost used up      \x1b8\x1b]9;the budget is almost used up\x07\x07',
  ]);
});

it('keeps a code out of desktop notifications', () => {
  const { terminal, written } = open(() => true);
  terminal.flash('code 7K3QM\n');
  expect(written).toEqual(['\x1b7\x1b[0;7m\x1b[1;1Hcode 7K3QM          \x1b8']);
});

it('draws a warning again at a few pauses of the command, and never while it is busy', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { terminal, written } = open(() => true);
  terminal.flash('low\n', 'warn');
  const drawn = Array.from({ length: 14 }, (_, step) => {
    terminal.isIdle = () => step % 2 === 1;
    vi.advanceTimersByTime(10_000);
    return written.length;
  });
  expect(drawn).toEqual([1, 4, 4, 7, 7, 10, 10, 13, 13, 16, 16, 16, 16, 16]);
});
