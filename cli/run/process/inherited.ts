// What a command would have inherited from the caller, had Flyball not come between them. When Node starts, it resets
// ignored signals and marks open descriptors close-on-exec. So bin/flyball records both before it starts Node.

import { fstatSync } from 'node:fs';
import { attempt } from '../../../core/common/attempt.ts';
import { findExecutable } from '../../command/local-files.ts';

/** Set by bin/flyball to the numbers of open descriptors and the names of ignored signals, such as `3 11 HUP`. */
export const INHERITED_VARIABLE = 'FLYBALL_INHERITED';

const readWords = (): string[] => process.env[INHERITED_VARIABLE]?.split(' ') ?? [];

/** Returns the signals that the caller ignores, such as `HUP` under nohup, without the prefix SIG. */
export function ignoredSignals(): string[] {
  return readWords().filter((word) => /^[A-Z]+$/.test(word));
}

/** Makes this process ignore those signals again, so that a hangup does not end a run that is starting or saving. */
export function keepIgnoringSignals(): void {
  for (const name of ignoredSignals()) process.on(`SIG${name}`, () => undefined);
}

/** Returns `command` in a form that starts with the caller's ignored signals, which Node cannot pass on itself. */
export function withIgnoredSignals(command: readonly string[], env: NodeJS.ProcessEnv): readonly string[] {
  const names = ignoredSignals().join(' ');
  // Behind a shell, a missing command would count as started.
  if (names === '' || findExecutable(command[0] ?? '', env.PATH) === undefined) return command;
  return ['/bin/sh', '-c', `trap '' ${names}; exec "$@"`, 'flyball', ...command];
}

/** Returns the entries of a child's `stdio` from descriptor 3 on, so that each of the caller's keeps its number. */
export function inheritedStdio(): (number | 'ignore')[] {
  const open = readWords()
    .map(Number)
    .filter((descriptor) => descriptor > 2 && attempt(() => fstatSync(descriptor)) !== undefined);
  return Array.from({ length: Math.max(2, ...open) - 2 }, (_, i) =>
    open.includes(i + 3) ? i + 3 : 'ignore',
  );
}
