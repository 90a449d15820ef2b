// The flags -n and -A of `kubectl flyball`.

import { boolean, string } from '../../lib/runtime/setting-parsers.ts';

/** Defines -n and -A with the given help texts. */
export function namespaceFlags(one: string, all: string) {
  return {
    namespace: { flag: '--namespace', short: '-n', parser: string('NAMESPACE'), doc: one },
    allNamespaces: { flag: '--all-namespaces', short: '-A', parser: boolean(), default: 'false', doc: all },
  } as const;
}

/** Namespace flags for commands that cover all namespaces unless one is given. */
export const NARROWING_FLAGS = namespaceFlags(
  'Only this namespace.',
  'All namespaces that you can access (the default).',
);

/** The value of -n. Only the commands of `kubectl flyball` have the flag. */
export function namespaceOf(settings: object): string | undefined {
  return 'namespace' in settings && typeof settings.namespace === 'string' ? settings.namespace : undefined;
}
