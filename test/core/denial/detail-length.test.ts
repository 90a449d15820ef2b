// A denial's detail is cut at MAX_DETAIL_LENGTH, and its end is where the fix is.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { OVERFLOW_DETAIL } from '../../../core/decide/deny.ts';
import { REASON_RULES } from '../../../core/denial/deny-class.ts';
import { MAX_DETAIL_LENGTH } from '../../../core/denial/fit-denial.ts';
import { GUESS_FIX } from '../../../core/prices/guess-words.ts';
import { toSentences } from '../../../core/runaways/runaway-words.ts';
import { UNMETERED_ROUTES } from '../../../sidecar/protocol/unmetered-routes.ts';

const ROOT = join(import.meta.dirname, '../../..');

/** What precedes a protocol's explanation of why a call cannot be metered. */
const UNMETERED = 'The limit counts OutputTokens. ';

/** The longest sentence that precedes the explanation of a missing fact. */
const MISSING_FACT = 'A rule needs the tools that the provider runs. ';

/** A string literal that is a sentence, or several that are joined with `+`. */
const SENTENCE = /(['"`])[A-Z](?:(?!\1)[^\n]|\1 \+\n\s*\1)*\.\1/g;

/** Returns the sentences in these sources. A placeholder counts as 12 characters. */
function sentencesIn(pattern: string): string[] {
  return globSync(pattern, { cwd: ROOT }).flatMap((file) =>
    (readFileSync(join(ROOT, file), 'utf8').match(SENTENCE) ?? []).map((literal) =>
      literal
        .slice(1, -1)
        .replaceAll(/['"`] \+\n\s*['"`]/g, '')
        .replaceAll(/\$\{.*?\}/g, 'x'.repeat(12)),
    ),
  );
}

it.each([
  [
    'in the sources',
    () => [
      ...sentencesIn('core/{approvals,decide,lease,stops}/**/*.ts'),
      ...sentencesIn('sidecar/{a2a,call,front-ends,identity,jobs,mcp,steps,transport,upstream}/**/*.ts'),
    ],
  ],
  ['of a protocol', () => sentencesIn('sidecar/protocol/**/*.ts').map((why) => UNMETERED + why)],
  ['of an unmetered route', () => UNMETERED_ROUTES.map(({ why }) => UNMETERED + why)],
  [
    'of a missing fact',
    () =>
      [
        ...sentencesIn('sidecar/front-ends/http/{batch-request,model-call,unread-bodies}.ts'),
        ...sentencesIn('sidecar/protocol/{batch,tool-calls}/*.ts'),
        ...UNMETERED_ROUTES.flatMap(({ missing }) => missing?.why ?? []),
      ].map((why) => MISSING_FACT + why),
  ],
  ['that a reason has by default', () => Object.values(REASON_RULES).map(({ meaning }) => meaning)],
  [
    'of a guessed price in a shared bucket',
    () => [`The price of this call is a guess: ${GUESS_FIX}. ${OVERFLOW_DETAIL}`],
  ],
  [
    'of a runaway',
    () => {
      const context = { agent: 'a'.repeat(63), wallMs: 0, isEnforced: true, resume: '' };
      const verdict = { subject: 1, isFirst: true, act: 'deny', forMs: 1 } as const;
      return [
        toSentences({ ...verdict, rule: 'ignored_wait', calls: 1_000 }, context),
        toSentences({ ...verdict, rule: 'hammering' }, context),
      ];
    },
  ],
])('no detail %s is too long to be sent whole', (_, detailsOf) => {
  const details = detailsOf();
  expect(details).not.toEqual([]);
  expect(details.filter(({ length }) => length > MAX_DETAIL_LENGTH)).toEqual([]);
});
