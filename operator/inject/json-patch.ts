// The three JSON Patch operations (RFC 6902) that injection needs.

/** One operation. `path` is a JSON pointer (RFC 6901). `add` on a list inserts the value before that index. */
export type JsonPatchOperation =
  | { readonly op: 'add' | 'replace'; readonly path: string; readonly value: unknown }
  | { readonly op: 'remove'; readonly path: string; readonly value?: undefined };

/** Returns a patched copy of a document. The parent of each path must exist, and the patch must keep the type. */
export function applyPatch<Document extends object>(
  document: Document,
  patch: readonly JsonPatchOperation[],
): Document {
  // Unlike `structuredClone`, this separates the parts that a YAML alias shares.
  const copyOf = <Value>(value: Value): Value => JSON.parse(JSON.stringify(value));
  const patched = copyOf(document);
  for (const { op, path, value } of patch) {
    const steps = stepsOf(path);
    const last = steps.pop() ?? '';
    const parent = steps.reduce<object>((above, step) => Reflect.get(above, step), patched);
    const values = op === 'remove' ? [] : [copyOf(value)];
    if (Array.isArray(parent)) parent.splice(Number(last), op === 'add' ? 0 : 1, ...values);
    else if (op === 'remove') Reflect.deleteProperty(parent, last);
    else Reflect.set(parent, last, values[0]);
  }
  return patched;
}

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
