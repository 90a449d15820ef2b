// A short end-to-end run of `make demo-cluster`: real processes, checked against the provider's meter.

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const MAIN = fileURLToPath(new URL('../../../examples/cluster/main.ts', import.meta.url));

/** The run takes half a minute, or longer on a busy machine. */
const LONGEST_MS = 300_000;

function play(): Promise<{ readonly failed: boolean; readonly printed: string }> {
  return new Promise((resolve) => {
    const options = { timeout: LONGEST_MS - 5_000 };
    execFile(process.execPath, [MAIN, '--short'], options, (error, out, err) =>
      resolve({ failed: error !== null, printed: out + err }),
    );
  });
}

it('no limit is exceeded while an owner dies, sidecars freeze or are disconnected, and a limit is lowered', {
  timeout: LONGEST_MS,
}, async () => {
  const { failed, printed } = await play();
  // Extract the verdict, because it is printed last and failure reports are truncated.
  const verdict = printed.match(/^(models|tools) .*|^\w*Error.*/gm)?.join('\n');
  expect(failed, `${verdict}\n${printed}`).toBe(false);
  const events = ['is killed', 'is frozen', 'is disconnected', 'the lower limit is active'];
  for (const event of events) expect(printed).toContain(event);
  expect(printed).toMatch(/^models +\d+ +[1-9]\d* +\d+ +0 /m);
  expect(printed).toMatch(/^tools +\d+ +[1-9]\d* +\d+ +0 /m);
});
