// Shows the current state: redrawn in place on a terminal, otherwise printed as plain lines.

const TERMINAL_INTERVAL_MS = 250;
const PLAIN_INTERVAL_MS = 2_000;

/** A display of changing state, which is updated until `stop` is called. */
export type LiveView = {
  /** Prints an event on a line that is not overwritten. */
  say(event: string): void;
  /** Shows the final state and leaves it on the screen. */
  stop(): void;
};

/** `describe` returns the lines of the current state. Without a terminal, the state is printed only when it changes. */
export function startLiveView(
  describe: () => readonly string[],
  isTerminal: boolean,
  write: (text: string) => void,
): LiveView {
  let shown = '';
  /** The number of state lines currently on the terminal, above the cursor. */
  let height = 0;
  const draw = (above = ''): void => {
    const lines = describe();
    const erase = height === 0 ? '' : `\x1b[${height}A\x1b[J`;
    height = lines.length;
    write(erase + above + lines.map((line) => `  ${line}\n`).join(''));
  };
  const log = (): void => {
    const text = describe().join(' | ');
    if (text !== shown) write(`  ${text}\n`);
    shown = text;
  };
  const show = isTerminal ? () => draw() : log;
  const timer = setInterval(show, isTerminal ? TERMINAL_INTERVAL_MS : PLAIN_INTERVAL_MS);
  return {
    say: (event) => (isTerminal ? draw(`${event}\n`) : write(`${event}\n`)),
    stop: () => {
      clearInterval(timer);
      show();
    },
  };
}
