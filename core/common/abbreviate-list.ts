// Shortens a list of names for a message.

/** Joins the first `max` names and counts the rest: `a, b and 3 more`. */
export function abbreviateList(names: readonly string[], max: number, separator = ', '): string {
  return names.slice(0, max).join(separator) + (names.length > max ? ` and ${names.length - max} more` : '');
}
