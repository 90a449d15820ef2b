// The chapter on expressions of the field reference, from the same tables that the checks read.

import { ATTRIBUTES } from '../when/attributes.ts';
import { MAX_ELEMENTS, MAX_TEXT } from '../when/json.ts';
import { MAX_SOURCE_LENGTH } from '../when/when.ts';

const TYPES = { string: 'text', 'dyn<string>': 'text', int: 'whole number', dyn: 'map' } as const;

/** The chapter in Markdown. `maxParts`: what all expressions of a policy may have together. */
export function renderExpressions(maxParts: number): string {
  const rows = Object.entries(ATTRIBUTES).map(
    ([name, [type, about]]) => `| \`call.${name}\` | ${TYPES[type]} | ${about} |`,
  );
  return `## Expressions

\`match.when\` is an expression in [CEL](https://cel.dev), at most ${MAX_SOURCE_LENGTH} characters long. The limit counts the calls for
which it is true, and the \`when\` of \`restrictedCalls\` denies them:

\`\`\`yaml
match: {when: 'call.user != "ci" && call.inputTokens > 8000'}
match: {when: 'call.method == "DELETE" || call.path.startsWith("/admin/")'}
match: {kinds: [Tool], when: 'has(call.args.amount) && call.args.amount > 100'}
match: {kinds: [Tool], when: 'call.args.to.exists(address, !address.endsWith("@example.com"))'}
\`\`\`

| attribute | type | meaning |
| --- | --- | --- |
${rows.join('\n')}

An absent value is \`""\` or 0. A user named \`unknown\` counts as absent too, as in keys. Comparisons are
case-sensitive, and a path is compared as it was sent. So put tools that must never be called into
\`restrictedTools\`.

There are the operators of CEL, \`has\`, \`size\`, \`int\`, \`double\`, \`startsWith\`, \`endsWith\`, \`contains\`, and the macros \`all\`,
\`exists\`, \`exists_one\`, \`filter\` and \`map\`. There are no regular expressions, maps or times.

**An expression that cannot be evaluated counts as true**, so the rule applies. A missing argument, a wrong type and
a division by 0 are errors. So is reading the kind, model or tokens of a paid call that Flyball cannot parse. An
error is ignored if it cannot change the result: \`false && error\` is false, and \`true || error\` is true. Test for an
argument that may be missing: \`has(call.args.amount) && call.args.amount > 100\`.

Scanning a large value is an error too:

- In a list argument with more than ${MAX_ELEMENTS} elements, an expression can read only the size and single
  elements.
- In a text with more than ${MAX_TEXT} characters, it can test only the size, the start, the end, and equality with
  a short text.
- Lists and maps from arguments cannot be compared with each other.

All expressions of a policy together may have ${maxParts} parts. A part is a name, an operator or a function. Parts
inside a macro count once for each element, and ${MAX_ELEMENTS} times for a list argument.
`;
}
