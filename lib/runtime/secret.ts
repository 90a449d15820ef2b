// A value that cannot be printed by accident: string conversion, JSON, `console.log` and spreading show nothing.

import { inspect } from 'node:util';

/** The placeholder shown instead of a secret's value. */
export const HIDDEN = '[secret]';

/** Holds a value until `reveal` is called, which should be done only where it is used. */
export class Secret<T> {
  readonly #value: T;

  constructor(value: T) {
    this.#value = value;
  }

  /** Returns the secret value. */
  reveal(): T {
    return this.#value;
  }

  toString(): string {
    return HIDDEN;
  }

  toJSON(): string {
    return HIDDEN;
  }

  [inspect.custom](): string {
    return HIDDEN;
  }
}
