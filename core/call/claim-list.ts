// A claim that is not a single value: a list with several members, or a claim that is not fully known.
//
// A call counts once for each member. So a further member can add limits and buckets to a call, but never removes one.

/**
 * Why a claim may have members beyond the known ones. Every rule on the claim then applies (docs/adr/0005).
 *
 * - unreadable: the claim, or one of its members, is an object or is not a valid id.
 * - omitted: the issuer left the claim out of the token, as Entra ID does with more than 200 groups.
 */
export type ClaimGap = 'unreadable' | 'omitted';

/**
 * Maximum number of combinations of members that one limit charges, or one expression is evaluated for, in one call.
 */
export const MAX_COMBINATIONS = 256;

export class ClaimList {
  /** Sorted, without duplicates. Each matches CLEAN_ID. */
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

  /** Equal for equal lists, and never equal to a single value. */
  get id(): string {
    this.#id ??= `${this.gap ?? ''}\n${this.members.join('\n')}`;
    return this.#id;
  }
}

/** Every way to choose one value for each part; undefined if there are more than MAX_COMBINATIONS. */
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
