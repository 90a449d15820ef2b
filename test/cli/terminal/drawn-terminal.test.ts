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

it('draws a pinned banner every second while the command is busy, and erases it at the end', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { terminal, written } = open(() => true);
  terminal.isIdle = () => false;
  const unpin = terminal.pin('git push');
  vi.advanceTimersByTime(2_000);
  unpin();
  vi.advanceTimersByTime(10_000);
  expect(written).toEqual([
    ...Array(3).fill('\x1b7\x1b[0;7m\x1b[1;1Hgit push            \x1b8'),
    '\x1b7\x1b[0;7m\x1b[1;1H\x1b[0m\x1b[K\x1b8',
  ]);
});

it('truncates a long pinned line, and draws a code below the pinned banner', () => {
  const { terminal, written } = open(() => true);
  onTestFinished(terminal.pin(`${'x'.repeat(100)}\nCtrl-Z`));
  terminal.flash('code 7K3QM\n');
  expect(written.at(-1)).toMatch(/1;1Hx{20}.\[2;1Hx{19}….\[3;1HCtrl-Z +.\[4;1Hcode 7K3QM/);
});

it('never prints a pinned banner as a message', () => {
  const { terminal, written } = open(() => false);
  terminal.pin('secret')();
  terminal.end();
  expect(written).toEqual([]);
});

it('draws no banner over a prompt', () => {
  const { terminal, written } = open(() => true);
  const showBanners = terminal.hideBanners();
  onTestFinished(terminal.pin('another call'));
  terminal.flash('first\n');
  expect(written.join('')).toBe('');
  showBanners();
  terminal.flash('second\n');
  expect(written.join('')).toMatch(/another call.*second/);
});

it('keeps buffered messages out of a prompt, and in order', () => {
  let isDrawn = true;
  const { terminal, written } = open(() => isDrawn);
  terminal.say('waiting');
  terminal.hideBanners();
  isDrawn = false;
  terminal.flash('added');
  terminal.say('approved');
  terminal.end();
  expect(written).toEqual(['added', 'waiting', 'approved']);
});
