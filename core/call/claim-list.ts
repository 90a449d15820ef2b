// A token claim that is not a single value: either a list with several members, or a claim that is not fully known.
//
// A call is counted once per member, so an additional member can add limits and buckets to a call but never remove any.

/**
 * Why a claim may have members beyond the known ones. Every rule on the claim then applies (docs/adr/0005).
 *
 * - unreadable: the claim, or one of its members, is an object or is not a valid id.
 * - omitted: the issuer left the claim out of the token, as Entra ID does with more than 200 groups.
 */
export type ClaimGap = 'unreadable' | 'omitted';

/**
 * Maximum number of list-claim member combinations per call. It bounds both the buckets that one limit charges and the
 * evaluations of one expression.
 */
export const MAX_COMBINATIONS = 256;

export class ClaimList {
  /** The members, sorted and without duplicates. Each one matches CLEAN_ID. */
  readonly members: readonly string[];
  readonly gap: ClaimGap | undefined;
  /** The value that logs and the usage history show in place of the list. It matches CLEAN_ID. */
  readonly recorded: string;
  #id: string | undefined;

  constructor(members: readonly string[], gap: ClaimGap | undefined, recorded: string) {
    this.members = members;
    this.gap = gap;
    this.recorded = recorded;
  }

  /** An identity string that is the same for equal lists, and never collides with a single value. */
  get id(): string {
    this.#id ??= `${this.gap ?? ''}\n${this.members.join('\n')}`;
    return this.#id;
  }
}

/** The Cartesian product of the parts' values; undefined if it has more than MAX_COMBINATIONS entries. */
export function combinationsOf<Value>(
  choices: readonly (readonly [part: string, values: readonly Value[]])[],
): Record<string, Value>[] | undefined {
  if (choices.reduce((count, [, { length }]) => count * length, 1) > MAX_COMBINATIONS) return undefined;
  return choices.reduce<Record<string, Value>[]>(
    (partial, [part, values]) =>
      partial.flatMap((each) => values.map((value) => ({ ...each, [part]: value }))),
    [{}],
  );
}
