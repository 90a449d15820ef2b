// A finding: one error in a policy document, with its path and its fix. `problem.ts` formats findings for display.

import { isMap } from '../common/plain-value.ts';

/** Keys and list positions from the root of the document. */
export type Path = readonly (string | number)[];

/** One error in a policy document. `message` states the error and the fix, worded to follow the path. */
export type Finding = {
  readonly path: Path;
  readonly message: string;
  /**
   * Describes how a stored policy behaves until the value is fixed, such as `until then UTC is used`. Set only if an
   * earlier version accepted the value. If absent, the finding also invalidates stored policies.
   */
  readonly meanwhile?: string;
  /** Set if the value is valid but probably unintended. It is only a warning, in both new and stored policies. */
  readonly isDoubt?: true;
  /** For an unknown field, the sibling field that the user probably meant. */
  readonly meant?: string;
};

/** Creates a finding for this path. */
export function invalid(path: Path, message: string): Finding {
  return { path, message };
}

/**
 * Creates a finding for a value that an earlier version accepted. It is an error for `check` and for edits in a
 * cluster. For a stored policy or a file loaded by a process, it is a warning with `meanwhile` appended.
 */
export function outdated(path: Path, message: string, meanwhile: string): Finding {
  return { path, message, meanwhile };
}

/** Creates a finding for a value that is valid, but probably unintended. */
export function suspicious(path: Path, message: string): Finding {
  return { path, message, isDoubt: true };
}

/** The value at `path` in plain data; undefined if there is none. */
export function valueAt(data: unknown, path: Path): unknown {
  let value = data;
  for (const key of path) {
    if (Array.isArray(value)) value = typeof key === 'number' ? value[key] : undefined;
    else value = isMap(value) && Object.hasOwn(value, key) ? value[key] : undefined;
  }
  return value;
}
