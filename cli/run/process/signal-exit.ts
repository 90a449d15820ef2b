// Ends this process with the signal that killed its child. An exit code is not the same: after Ctrl-C, a shell leaves
// its loop only if the command died of SIGINT.

import { existsSync } from 'node:fs';

/** Node ignores these, and an ignored signal stays ignored in the next program, whereas a handled one is reset. */
const IGNORED_BY_NODE: readonly NodeJS.Signals[] = ['SIGPIPE', 'SIGXFSZ'];

/** Replaces a later exit with `code` by death from `signal`. A container's first process cannot die so, and exits. */
export function raiseAtExit(signal: NodeJS.Signals, code: number): void {
  process.once('exit', () => {
    if (process.exitCode !== code || !existsSync('/bin/sh')) return;
    for (const each of IGNORED_BY_NODE) process.on(each, () => undefined);
    // A shell takes this process's place first, so that no core dump can contain prompts or API keys.
    process.execve?.('/bin/sh', ['sh', '-c', `ulimit -c 0; kill -s ${signal.slice(3)} $$; exit ${code}`], {});
  });
}
