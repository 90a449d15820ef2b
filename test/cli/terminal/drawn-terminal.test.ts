import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { Terminal } from '../../../cli/command/command.ts';
import { DrawnTerminal } from '../../../cli/terminal/drawn-terminal.ts';
import type { WatchedCommand } from '../../../cli/terminal/overlay.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const pass = (seconds: number) => vi.advanceTimersByTimeAsync(seconds * 1_000);

const ERASE = '\x1b7\x1b[0;7m\x1b[1;1H\x1b[0m\x1b[K\x1b8';
const RESTORE_TITLE = '\x1b]2;\x07\x1b[23;2t';

function open(command: Partial<WatchedCommand> = {}, isBrief = false) {
  const written: string[] = [];
  const plain: Terminal = {
    env: {},
    err: (text) => void written.push(text),
    errColumns: () => 20,
    out: () => undefined,
    isErrOnScreen: () => true,
    readLine: async () => '',
    size: () => undefined,
  };
  const mode = { isDrawn: true };
  const device = {
    readsSingleKeys: vi.fn(async () => mode.isDrawn),
    readsSingleKeysSync: vi.fn(() => mode.isDrawn),
    repaint: vi.fn(async () => undefined),
  };
  const screen = new DrawnTerminal(plain, { isBrief, device });
  screen.start({ isIdle: () => false, ...command });
  return { screen, terminal: screen.wrap(plain) as Required<Terminal>, written, mode, device };
}

function openWithStatusLine(wasRead: boolean) {
  const texts: string[] = [];
  const statusLine = { write: (text: string) => void texts.push(text), wasRead: () => wasRead };
  return { texts, ...open({ statusLine, status: () => ({ text: '$1 left', isNearLimit: true }) }) };
}

it('prints nothing over a command that switched to full-screen mode just after the last message', () => {
  const { screen, terminal, written, mode } = open();
  mode.isDrawn = false;
  terminal.err('first');
  mode.isDrawn = true;
  terminal.err('second');
  expect(written).toEqual(['first']);
  screen.end();
  expect(written).toEqual(['first', 'second']);
});

it.each([
  [false, ['bypass', 'denied', 'second error']],
  [true, ['bypass', 'second error']],
])('prints only the delayed messages that still matter, with isBrief %s', (isBrief, expected) => {
  const { screen, terminal, written } = open({}, isBrief);
  terminal.err('bypass');
  terminal.err('first error', 'error', { topic: 'policies' });
  terminal.err('stopped', 'warn', { topic: 'stop' });
  terminal.err('denied', 'info', { isTransient: true });
  terminal.err('second error', 'error', { topic: 'policies' });
  terminal.err('', 'info', { topic: 'stop' });
  screen.end();
  expect(written).toEqual(expected);
});

it('shows a warning as a notification, a banner and the title, without its control characters', async () => {
  const { terminal, written } = open();
  terminal.flash('the budget is\nalmost \x1b\x07used up\n', 'warn');
  await pass(0);
  expect(written).toEqual([
    '\x1b]9;the budget is almost used up\x07\x07',
    '\x1b7\x1b[0;7m\x1b[1;1Hthe budget is       \x1b[2;1Halmost used up      \x1b8\x1b[22;2t\x1b]2;the budget is\x07',
  ]);
});

it('erases the rest of a longer banner, and restores the screen and the title after 30 s', async () => {
  const { terminal, written, device } = open();
  terminal.flash('two\nrows');
  await pass(0);
  terminal.flash('one');
  await pass(29);
  expect(written.at(-1)).toContain('\x1b[2;1H\x1b[0m\x1b[K');
  await pass(600);
  expect(written.slice(2)).toEqual([ERASE + RESTORE_TITLE]);
  expect(device.repaint).toHaveBeenCalledOnce();
  expect(device.readsSingleKeys).toHaveBeenCalledTimes(3);
});

it('keeps a code out of notifications, titles and status lines', async () => {
  const [bare, withLine] = [open(), openWithStatusLine(true)];
  for (const { terminal, written } of [bare, withLine]) {
    terminal.flashSecret('code 7K3QM\n');
    await pass(2);
    expect(written).toEqual(['\x1b7\x1b[0;7m\x1b[1;1Hcode 7K3QM          \x1b8']);
  }
  expect(withLine.texts.join()).not.toContain('7K3QM');
});

it('keeps a code on the screen when another message follows it', async () => {
  const { terminal, written } = open();
  terminal.flashSecret('code 7K3QM\n');
  terminal.flash('denied\n');
  await pass(2);
  expect(written.at(-1)).toMatch(/denied.*7K3QM/);
  await pass(30);
  expect(written.at(-1)).not.toContain('7K3QM');
});

it('draws a message again at a pause of the command, and never while it is busy', async () => {
  let isIdle = false;
  const { terminal, written } = open({ isIdle: () => isIdle });
  terminal.flash('low\n');
  await pass(10);
  expect(written).toHaveLength(1);
  isIdle = true;
  await pass(10);
  expect(written).toHaveLength(4);
});

it('draws a pinned banner every second without blocking, and erases it at the end', async () => {
  const { terminal, written, device } = open({ isBannerOnly: true });
  const unpin = terminal.pin('git push', 'waiting');
  await pass(2);
  unpin();
  await pass(10);
  expect(written).toEqual([...Array(3).fill('\x1b7\x1b[0;7m\x1b[1;1Hgit push            \x1b8'), ERASE]);
  expect(device.readsSingleKeysSync).not.toHaveBeenCalled();
});

it('uses a status line instead of the screen, and keeps tool arguments out of it', async () => {
  const { terminal, written, texts } = openWithStatusLine(true);
  const unpin = terminal.pin('git push', 'waiting');
  await pass(60);
  unpin();
  expect(texts.slice(-2)).toEqual(['\x1b[7mwaiting\x1b[0m\n$1 left', '$1 left']);
  expect(written).toEqual([]);
});

it('falls back to a banner if the agent does not read its status line', async () => {
  const { terminal, written } = openWithStatusLine(false);
  terminal.flash('low');
  await pass(6);
  expect(written.join()).toContain('1;1Hlow');
});

it('shows the figures in the title only near a limit, and clears the title at the end', async () => {
  const status = { text: '$1 left', isNearLimit: false };
  const { screen, written } = open({ status: () => status });
  await pass(5);
  expect(written).toEqual([]);
  status.isNearLimit = true;
  await pass(5);
  screen.end();
  expect(written).toEqual(['\x1b[22;2t\x1b]2;$1 left\x07', `${RESTORE_TITLE}\x1b]2;\x07`]);
});

it('truncates a long pinned line, and draws a code below the pinned banner', async () => {
  const { terminal, written } = open();
  terminal.pin(`${'x'.repeat(100)}\nCtrl-Z`, 'waiting');
  terminal.flashSecret('code 7K3QM\n');
  await pass(0);
  expect(written.at(-1)).toMatch(/1;1Hx{20}.\[2;1Hx{19}….\[3;1HCtrl-Z +.\[4;1Hcode 7K3QM.*\]2;waiting/);
});

it('ends a message that does not fit with an ellipsis', async () => {
  const { terminal, written } = open();
  terminal.flash('x'.repeat(100));
  await pass(0);
  expect(written.at(-1)).toMatch(/4;1Hx{19}…/);
});

it('never prints a pinned banner as a message', async () => {
  const { screen, terminal, written, mode } = open();
  mode.isDrawn = false;
  terminal.pin('secret', 'waiting');
  await pass(2);
  screen.end();
  expect(written).toEqual([]);
});

it('draws no banner over a prompt', async () => {
  const { terminal, written } = open();
  terminal.pin('another call', 'waiting');
  const showBanners = terminal.hideBanners();
  terminal.flash('first\n');
  await pass(2);
  expect(written).toEqual([]);
  showBanners();
  terminal.flash('second\n');
  await pass(0);
  expect(written.join('')).toMatch(/another call.*second/);
});

it('keeps buffered messages out of a prompt, and in order', () => {
  const { screen, terminal, written, mode } = open();
  terminal.err('waiting');
  terminal.hideBanners();
  mode.isDrawn = false;
  terminal.flash('added');
  terminal.err('approved');
  screen.end();
  expect(written).toEqual(['added', 'waiting', 'approved']);
});
