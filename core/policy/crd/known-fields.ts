// Makes an API server reject a policy with an unknown field.
//
// By default it drops such a field before any webhook sees it, unless the client asks for strict validation. Helm does
// not, so a misspelled rule would silently be missing. Every map of a policy therefore preserves unknown fields. The
// operator's webhook then rejects them with a suggestion, and the rule below rejects them while no operator responds.

/** The names of fields that are reserved words in CEL. An API server exposes them as `__NAME__`. */
const RESERVED: ReadonlySet<string> = new Set(['namespace']);

/**
 * Returns the CEL rule that a map has no other fields than these. CEL cannot read an unknown field, but counts it in
 * the size of its map. `dyn` allows that, and also reaches the fields that have no type.
 */
export function toKnownFieldsRule(names: readonly string[]): { rule: string; message: string } {
  const counts = names.map((name) => `(has(dyn(self).${RESERVED.has(name) ? `__${name}__` : name}) ? 1 : 0)`);
  return {
    rule: `size(dyn(self)) == ${counts.join(' + ')}`,
    message: `has an unknown field: valid fields are ${names.join(', ')}`,
  };
}
