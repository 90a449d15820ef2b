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

What is absent is \`""\` or 0. A user who is called \`unknown\` is absent too, as in keys. Letter case counts, and a path is
compared as it was sent: what must never be called belongs in \`restrictedTools\`.

There are the operators of CEL, \`has\`, \`size\`, \`int\`, \`double\`, \`startsWith\`, \`endsWith\`, \`contains\`, and the macros \`all\`,
\`exists\`, \`exists_one\`, \`filter\` and \`map\`. There are no regular expressions, maps or times.

**What cannot be told counts.** A missing argument, a wrong type, a division by 0, and the kind, model and tokens of a paid
route that cannot be read are errors. An expression that comes to an error holds, so that the rule applies. An error does
not matter where it changes nothing: \`false && error\` is false, and \`true || error\` is true. Ask for an argument that may be
missing: \`has(call.args.amount) && call.args.amount > 100\`.

What is large is not gone through, which is an error too: of a list of arguments with more than ${MAX_ELEMENTS} elements an
expression sees the size and single elements, of a text with more than ${MAX_TEXT} characters the size, the start, the end and
whether it equals a short one. Lists and maps of arguments are not compared with each other.

All expressions of a policy may have ${maxParts} parts together. A part is a name, an operator or a function; those inside a macro
count once for each element, ${MAX_ELEMENTS} times for a list of arguments.
`;
}
