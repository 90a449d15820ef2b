// Delivers the signals of this process to its child, each once.
//
// A signal to the whole process group, such as that of Ctrl-C, has already reached the child, and many agents quit at a
// second one. Node does not say who a signal was sent to, so a shell in the same group serves as a witness: it passes a
// signal on only if it has not received that signal too. The shell also kills the child if this process is killed.

import { type ChildProcess, spawn } from 'node:child_process';
import { attempt } from '../../../core/common/attempt.ts';
import { readProcStat } from '../../command/proc-stat.ts';

/** Signals that a user or a supervisor sends to a command. */
const FORWARDED = ['HUP', 'INT', 'QUIT', 'TERM', 'USR1', 'USR2', 'ALRM', 'WINCH'] as const;

/**
 * Reads signal names until its input ends, which means that this process has died. `$1` is the child. A trap may
 * interrupt `read`, which then fails as it does at the end. A child that leads its own group has missed every signal.
 */
const WITNESS = `trap '' TSTP TTIN TTOU
for name in ${FORWARDED.join(' ')}; do trap "seen_$name=1 trapped=1" $name; done
while trapped=; read -r name || [ "$trapped" ]; do
  [ "$name" ] || continue
  eval "seen=\\$seen_$name seen_$name="
  if [ -z "$seen" ] || kill -s 0 -- "-$1"; then kill -s "$name" "$1"; fi
done
kill -s KILL "$1"`;

/** Create it before the child starts. Otherwise an early signal would end this process and orphan the child. */
export class SignalRelay {
  #child: ChildProcess | undefined;
  #witness: ChildProcess | undefined;
  readonly #listeners: readonly (readonly [NodeJS.Signals, () => void])[] = [
    ...FORWARDED.map((name) => [`SIG${name}`, () => this.#forward(name)] as const),
    ['SIGCONT', () => this.#continueChild()],
    // Deferred, so that a SIGCONT that arrived with it is handled first.
    ['SIGCHLD', () => setImmediate(() => this.#stopWithChild())],
  ];

  constructor() {
    for (const [signal, listener] of this.#listeners) process.on(signal, listener);
  }

  /** Starts relaying to `child`. Without a shell, as in a minimal image, every signal is forwarded. */
  attach(child: ChildProcess): void {
    if (child.pid === undefined) return;
    this.#child = child;
    const forget = (): void => {
      this.#witness = undefined;
    };
    const words = ['-c', WITNESS, 'sh', String(child.pid)];
    this.#witness = attempt(() => spawn('/bin/sh', words, { env: {}, stdio: ['pipe', 'ignore', 'ignore'] }));
    this.#witness?.on('error', forget).on('exit', forget).stdin?.on('error', forget);
  }

  /** Call it as soon as the child has exited, because its pid can then be reused. */
  close(): void {
    this.#child = undefined;
    this.#witness?.kill('SIGKILL');
    for (const [signal, listener] of this.#listeners) process.off(signal, listener);
  }

  #forward(name: (typeof FORWARDED)[number]): void {
    if (this.#witness?.stdin) this.#witness.stdin.write(`${name}\n`);
    else this.#child?.kill(`SIG${name}`);
  }

  #continueChild(): void {
    if (this.#isChildStopped()) this.#child?.kill('SIGCONT');
  }

  /**
   * Some commands stop only themselves on Ctrl-Z, as Node's readline does, but a shell takes the terminal back only once
   * this process has stopped. Outside a foreground job nobody would continue this process, so it keeps running there.
   */
  #stopWithChild(): void {
    if (!this.#isChildStopped() || !readProcStat(process.pid).isInForeground) return;
    if (attempt(() => process.kill(-process.pid, 0))) process.kill(process.pid, 'SIGTSTP');
  }

  /** Only Linux tells, so it is false elsewhere. */
  #isChildStopped(): boolean {
    const pid = this.#child?.pid;
    return pid !== undefined && attempt(() => readProcStat(pid).isStopped) === true;
  }
}
