// The two JSON Patch operations (RFC 6902) that injection needs.

/** One operation. `path` is a JSON pointer (RFC 6901). `add` on a list inserts the value before that index. */
export type JsonPatchOperation = {
  readonly op: 'add' | 'replace';
  readonly path: string;
  readonly value: unknown;
};

/** Builds a JSON pointer from keys and indexes. */
export function pointer(...steps: readonly (string | number)[]): string {
  return steps.map((step) => `/${String(step).replaceAll('~', '~0').replaceAll('/', '~1')}`).join('');
}

/** Splits a JSON pointer into its segments. */
export function stepsOf(path: string): string[] {
  return path
    .split('/')
    .slice(1)
    .map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'));
}
