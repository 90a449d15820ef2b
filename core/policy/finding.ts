// One thing that is wrong, before it is worded for people: where in the document, and what to write instead.

import { isMap } from '../common/plain-value.ts';

/** Keys and list positions from the root of the document. */
export type Path = readonly (string | number)[];

/** `message` says what is wrong and the fix, in one clause that reads on from the path. */
export type Finding = {
  readonly path: Path;
  readonly message: string;
  /**
   * Only where an earlier version accepted this: what a stored policy does until it is changed, in a clause such as
   * `until then UTC counts`. Without it a stored policy is invalid too.
   */
  readonly meanwhile?: string;
};

/** What is wrong at this place. */
export function invalid(path: Path, message: string): Finding {
  return { path, message };
}

/** What stands at `path` in plain data; undefined where nothing does. */
export function valueAt(data: unknown, path: Path): unknown {
  let value = data;
  for (const key of path) {
    if (Array.isArray(value)) value = typeof key === 'number' ? value[key] : undefined;
    else value = isMap(value) && Object.hasOwn(value, key) ? value[key] : undefined;
  }
  return value;
}
