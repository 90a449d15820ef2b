// Reads values from the arguments of a tool call.

import type { ActionParameter } from '../call/action-parameter.ts';
import { isMap } from '../common/plain-value.ts';

/** The arguments of a tool call, or an object inside them. */
export type Arguments = Readonly<Record<string, unknown>>;

/** A parameter, together with the arguments object that contains its value. */
export type BoundParameter = ActionParameter & { readonly holder: Arguments };

/** Returns each parameter once for every object in the arguments that can hold its value. */
export function bindParameters(parameters: readonly ActionParameter[], args: Arguments): BoundParameter[] {
  return parameters.flatMap((parameter) =>
    parameter.parents
      .reduce((holders, field) => holders.flatMap((holder) => holder[field]).filter(isMap), [args])
      .map((holder) => ({ ...parameter, holder })),
  );
}

/** Returns the values that are strings. */
export function textsOf(values: readonly unknown[]): string[] {
  return values.filter((value) => typeof value === 'string');
}
