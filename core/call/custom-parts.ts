// Policy-defined key parts: a label, a claim of the user's token, or a tag that the caller sends.

import { isMap, listOf, mapOf } from '../common/plain-value.ts';
import {
  type Call,
  type CallKeys,
  CLEAN_ID,
  type CustomPart,
  type CustomValues,
  type FixedPart,
  type KeyPart,
  UNKNOWN,
} from './call.ts';
import { ClaimList } from './claim-list.ts';

/** Maximum number of custom parts that one policy may name. */
export const MAX_CUSTOM_PARTS = 8;

/**
 * A name has at most 63 characters. Tag names are lowercase, because they are part of a case-insensitive header name.
 * The name of a label or claim may also contain capitals, `.`, `_`, `/` and `:`.
 */
export const CUSTOM_PART = /^((label|claim):[A-Za-z0-9][\w./:-]{0,62}|tag:[a-z0-9][a-z0-9-]{0,62})$/;

/** Validates the full syntax. Too slow for the request path. */
export function isCustomPart(text: string): text is CustomPart {
  return CUSTOM_PART.test(text);
}

/** Distinguishes fixed parts from custom parts. The part must be valid. */
export function isFixedPart(part: KeyPart): part is FixedPart {
  return !part.includes(':');
}

/** The value of any part for this call; UNKNOWN if it has none. */
export function valueOfPart(call: Pick<Call, FixedPart | 'keys'>, part: KeyPart): string | ClaimList {
  return isFixedPart(part) ? call[part] : (call.keys?.[part] ?? UNKNOWN);
}

/**
 * The label that a `label:NAME` part refers to; undefined if there is none. A namespace label takes precedence even if
 * it is empty, so that pods cannot override it.
 */
export function findLabel(
  { labels, namespaceLabels }: Record<'labels' | 'namespaceLabels', Readonly<Record<string, string>>>,
  part: CustomPart,
): string | undefined {
  const name = part.slice('label:'.length);
  return [namespaceLabels, labels].find((each) => Object.hasOwn(each, name))?.[name];
}

/** Returns an identity string for a value: equal values give equal strings. */
export function idOfValue(value: string | ClaimList): string {
  return typeof value === 'string' ? value : value.id;
}

/**
 * Returns the values to record in logs and the usage history. If `members` has an entry for a list claim, that single
 * member is recorded instead of the list.
 */
export function toRecordedValues(keys: CallKeys, members?: CustomValues): CustomValues {
  const values = Object.entries(keys).map(([part, value]) => [
    part,
    typeof value === 'string' ? value : value.recorded,
  ]);
  return { ...Object.fromEntries(values), ...members };
}

/**
 * Like `parseCustomValues`, but keeps lists. Use it to restore the keys of a call that was stored and is charged later.
 */
export function parseCallKeys(data: unknown): CallKeys | undefined {
  const lists = Object.entries(mapOf(data)).flatMap(([part, value]) => {
    const list = isCustomPart(part) ? parseClaimList(value) : undefined;
    return list === undefined ? [] : [[part, list]];
  });
  const values = parseCustomValues(data);
  return lists.length === 0 ? values : { ...values, ...Object.fromEntries(lists) };
}

/** Reads a list from its JSON form; undefined if the data is not one. */
function parseClaimList(data: unknown): ClaimList | undefined {
  if (!isMap(data) || !isId(data.recorded)) return undefined;
  const members = listOf(data.members);
  const gap = data.gap === 'omitted' || data.gap === 'unreadable' ? data.gap : undefined;
  return members.every(isId) ? new ClaimList(members, gap, data.recorded) : undefined;
}

function isId(value: unknown): value is string {
  return typeof value === 'string' && CLEAN_ID.test(value);
}

/** Parses stored or received values, dropping invalid ones. Returns undefined if no valid value remains. */
export function parseCustomValues(data: unknown): CustomValues | undefined {
  if (typeof data !== 'object' || data === null) return undefined;
  const valid = Object.entries(data).filter(([part, value]) => isCustomPart(part) && isId(value));
  return valid.length === 0 ? undefined : Object.fromEntries(valid);
}
