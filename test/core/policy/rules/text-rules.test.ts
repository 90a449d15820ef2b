import { describe, expect, it } from 'vitest';
import { parsePolicy } from '../../../../core/policy/parse.ts';
import { describeProblem } from '../../../../core/policy/problem.ts';
import { PROVIDER_NAMES } from '../../../../core/providers/names.ts';
import { PROVIDERS } from '../../../../sidecar/protocol/providers.ts';
import { problemsOf, withLimit, withSpec } from '../policies.ts';

const tool = (glob: string) => withSpec({ restrictedTools: [glob] });
const when = (source: string) => withLimit({ match: { when: source } });
const zone = (timeZone: string) =>
  withLimit({ rates: undefined, budget: { limit: 1, period: 'Day', timeZone } });

const errorsOf = (document: unknown) => problemsOf(parsePolicy(document)).map(describeProblem);

function warningsOf(document: unknown, age: 'new' | 'stored') {
  const parsed = parsePolicy(document, age);
  return parsed.kind === 'valid' ? parsed.warnings : parsed.problems;
}

describe('a pattern that can never match is rejected with a fix in a new policy, and triggers a warning in a stored policy', () => {
  it.each([
    ['typographic quotes', tool('“delete_*”'), 'use "delete_*"'],
    ['German quotes', tool('„delete_*“'), 'use "delete_*"'],
    ['nested quotes', tool("'delete_*'"), 'use "delete_*"'],
    [
      'a typographic dash',
      tool('delete–file'),
      '(U+2013), which must also appear in a name for it to match: use "delete-file"',
    ],
    [
      'a zero-width space',
      tool('delete\u200b_*'),
      '(U+200B), which must also appear in a name for it to match: use "delete_*"',
    ],
    [
      'a Cyrillic letter',
      tool('d\u0435lete_*'),
      '(U+0435), which must also appear in a name for it to match: use "delete_*"',
    ],
    ['a full-width asterisk', tool('delete_＊'), 'use "delete_*"'],
    ['a ligature', tool('delete_ﬁle'), 'use "delete_file"'],
    [
      'a combining accent',
      tool('lo\u0308schen'),
      '(U+0308), which must also appear in a name for it to match: use "l\u00f6schen"',
    ],
    ['in an approval rule', withSpec({ requireApproval: [{ tools: ['‘pay’'] }] }), 'use "pay"'],
    ['in a stop', withSpec({ stops: [{ agent: 'code‑review' }] }), 'use "code-review"'],
    ['in a model name', withLimit({ match: { models: ['gpt–4o'] } }), 'use "gpt-4o"'],
    ['an upper-case upstream', withLimit({ match: { upstreams: ['OpenAI'] } }), 'use "openai"'],
    ['a wrong call kind', when('call.kind == "llm"'), 'did you mean LLM?'],
    [
      'a wrong call kind in a list',
      when('call.user == "a" && call.kind in ["LLM", "tool"]'),
      'did you mean Tool?',
    ],
    ['a wrong method', when('"post" != call.method'), 'use "POST"'],
    ['an upstream in an expression', when('call.upstream == "Anthropic"'), 'use "anthropic"'],
    ['a dash in an expression', when('call.model.startsWith("gpt–4")'), 'use "gpt-4"'],
    ['PST', zone('PST'), 'such as America/Los_Angeles'],
    ['BST', zone('BST'), 'such as Europe/London'],
  ])('%s', (_, document, fix) => {
    const errors = errorsOf(document);
    expect(errors).toEqual([expect.stringContaining(fix)]);
    expect(warningsOf(document, 'stored')).toContainEqual(
      expect.stringContaining(`${errors[0]}; until then`),
    );
  });
});

it('a stored glob keeps its meaning', () => {
  expect(parsePolicy(tool('“delete_*”'), 'stored')).toMatchObject({
    policy: { restrictedTools: ['“delete_*”'] },
  });
});

it.each([
  [tool('“delete *”'), 'use "delete *"'],
  [withLimit({ name: 'per–user' }), 'use "per-user"'],
  [withLimit({ match: { agents: ['“coder”'] } }), 'use "coder"'],
  [when('call.user == “ci”'), 'use call.user == "ci"'],
  [zone('CEST'), 'such as Europe/Berlin'],
])(
  'a pattern that was invalid in every version is rejected with a fix, even in a stored policy (case %#)',
  (document, fix) => {
    expect(problemsOf(parsePolicy(document, 'stored')).map(describeProblem)).toEqual([
      expect.stringContaining(fix),
    ]);
  },
);

it.each([
  [withLimit({ match: { models: ['GPT-4o-mini'] } }), 'use "gpt-4o-mini"'],
  [
    withSpec({ restrictedCalls: [{ tools: ['say'], when: 'call.args.text.contains("don’t")' }] }),
    `use "don't"`,
  ],
  [withSpec({ stops: [{ user: 'O’Brien' }] }), `use "O'Brien"`],
  [zone('EST'), 'such as America/New_York'],
])('a suspicious but possibly intentional pattern only triggers a warning (case %#)', (document, fix) => {
  expect(warningsOf(document, 'new')).toEqual([expect.stringContaining(fix)]);
});

it.each([
  tool('l\u00f6schen'),
  tool('удалить_*'),
  tool('db_削除'),
  withLimit({ match: { models: ['Qwen/Qwen3-8B'], upstreams: ['Mail'] } }),
  withSpec({ stops: [{ agent: 'a', reason: '“too much” – sorry' }] }),
  withSpec({ selector: { matchLabels: { upstreams: 'OpenAI' } } }),
  when('call.model == "a\\u2013b" || call.kind.startsWith("L") || call.user == "llm"'),
])('a pattern that can match triggers no warning (case %#)', (document) => {
  expect(warningsOf(document, 'new')).toEqual([]);
});

it('every provider name is recognized', () => {
  expect(PROVIDER_NAMES).toEqual(expect.arrayContaining(PROVIDERS.map(({ name }) => name)));
});
