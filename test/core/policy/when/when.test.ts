import * as fc from 'fast-check';
import { beforeAll, describe, expect, it } from 'vitest';
import { type Call, UNKNOWN, UNREADABLE_MODEL } from '../../../../core/call/call.ts';
import { containsText, MAX_ELEMENTS, USUAL_ELEMENTS } from '../../../../core/policy/when/json.ts';
import { compileWhen, readWhen } from '../../../../core/policy/when/when.ts';
import { createCall } from '../../sample-rules.ts';
import { calls, writeExpression } from './random-expressions.ts';

function holds(source: string, given: Partial<Call> = {}): boolean {
  const read = readWhen(source);
  if (read.kind === 'invalid') throw new Error(read.message);
  return compileWhen(source)(createCall(given));
}

describe('expressions can read', () => {
  const call = {
    kind: 'Tool',
    tenant: 'agents',
    agent: 'reviewer',
    user: 'ann',
    session: 's1',
    tool: 'pay',
    model: 'gpt-5',
    upstream: 'bank',
    method: 'POST',
    path: '/pay/now',
    inputTokens: 12,
    maxOutputTokens: 34,
    args: { amount: 5 },
  } as const;

  it.each([
    ['kind', '"Tool"'],
    ['namespace', '"agents"'],
    ['agent', '"reviewer"'],
    ['user', '"ann"'],
    ['session', '"s1"'],
    ['tool', '"pay"'],
    ['model', '"gpt-5"'],
    ['upstream', '"bank"'],
    ['method', '"POST"'],
    ['path', '"/pay/now"'],
    ['inputTokens', '12'],
    ['maxOutputTokens', '34'],
    ['args.amount', '5'],
  ])('call.%s (%s)', (name, value) => {
    expect(holds(`call.${name} == ${value}`, call)).toBe(true);
    expect(holds(`call.${name} != ${value}`, call)).toBe(false);
  });

  it.each(['namespace', 'agent', 'user', 'session', 'tool', 'model', 'upstream'])(
    'an unknown call.%s as an empty string',
    (name) => {
      const unknown = { tenant: UNKNOWN, agent: UNKNOWN, user: UNKNOWN, session: UNKNOWN, tool: UNKNOWN };
      const nobody = { ...unknown, model: UNKNOWN, upstream: UNKNOWN };
      expect(holds(`call.${name} != ""`, nobody)).toBe(false);
      expect(holds(`call.${name} == "unknown"`, nobody)).toBe(false);
    },
  );

  it('numbers, which match list items of another numeric type', () => {
    expect(
      holds('double(call.args.n) in [1, 2] && call.inputTokens in [3.0]', { args: { n: 2 }, inputTokens: 3 }),
    ).toBe(true);
    expect(holds('double(call.args.n) in [1, 2]', { args: { n: 1.5 } })).toBe(false);
  });

  it('no arguments when the arguments are unknown', () => {
    expect(holds('has(call.args.amount)', { args: undefined })).toBe(false);
  });
});

describe('an expression that cannot be evaluated counts as true:', () => {
  it.each([
    ['a missing argument', 'call.args.none == 1'],
    ['an argument of the wrong type', 'call.args.text > 5'],
    ['a string used as a boolean', 'call.args.text && call.user == ""'],
    ['a missing list element', 'call.args.list[7] == 1'],
    ['indexing a non-list', 'call.args.text[0] == "a"'],
    ['division by zero', 'call.inputTokens / call.maxOutputTokens == 1'],
    ['a number beyond 2^63', 'call.inputTokens * 9223372036854775807 < 0'],
    ['int() of a non-numeric string', 'int(call.args.text) == 1'],
    ['size() of a number', 'size(call.args.number) == 7'],
    ['comparing two lists', 'call.args.list == call.args.list2'],
    ['comparing a list with a list literal', 'call.args.list == [1]'],
    ['using `in` on an oversized string', '"x" in call.args.endless'],
    ['iterating over a map', 'call.args.map.exists(x, x == "no")'],
    ['iterating over a string', 'call.args.text.exists(x, x == "no")'],
    ['iterating over an oversized list', 'call.args.long.exists(x, x == 7)'],
    ['searching an oversized list', '7 in call.args.long'],
    ['searching too much text', 'call.args.long2.exists(x, call.args.endless.contains("no"))'],
    ['a field in another letter case', 'has(call.args.Text)'],
    ['a field that another key may set', 'call.args.amount == 1'],
    ['a repeated parameter that has the value', 'call.args.mixed == "a"'],
    ['a number that servers read differently', 'call.args.octal == 8'],
    ['comparing two maps', 'call.args.map != call.args.map'],
    ['size() of a map', 'size(call.args.map) == 7'],
    ['an inherited field', 'call.args.constructor == 1'],
    ['exists() with a failing element', 'call.args.list.exists(x, x == 7 || x.y == 1)'],
    ['exists_one() with a failing element', 'call.args.mixed.exists_one(x, x > 7)'],
  ])('%s', (_what, source) => {
    const args = {
      text: 'a',
      number: 3,
      list: [1, 2],
      list2: [1],
      map: { a: 1 },
      long: Array.from({ length: MAX_ELEMENTS + 1 }, () => 1),
      long2: Array.from({ length: MAX_ELEMENTS }, () => 1),
      amount: 1,
      'amount[]': 900,
      octal: '010',
      mixed: [1, 'a'],
      endless: 'x'.repeat(40_000),
    };
    const call = { args, inputTokens: 5, maxOutputTokens: 0 };
    expect(holds(source, call)).toBe(true);
    expect(holds(`!(${source})`, call)).toBe(true);
  });

  it.each(['kind == "LLM"', 'model == "gpt-5"', 'inputTokens > 1', 'maxOutputTokens > 1'])(
    '`call.%s` on an unreadable paid route',
    (comparison) => {
      const call = { kind: 'HTTP', model: UNREADABLE_MODEL } as const;
      expect(holds(`call.${comparison}`, call)).toBe(true);
      expect(holds(`!(call.${comparison})`, call)).toBe(true);
      expect(holds(`call.${comparison}`, { ...call, model: 'none' })).toBe(false);
    },
  );

  it('`!has(call.model)` when the model is unreadable', () => {
    expect(holds('!has(call.model)', { model: UNREADABLE_MODEL })).toBe(true);
    expect(holds('!has(call.model)')).toBe(false);
  });

  it('unless the failing part does not affect the result', () => {
    const call = { user: 'ci', model: UNREADABLE_MODEL };
    expect(holds('call.user != "ci" && call.model == "x"', call)).toBe(false);
    expect(holds('call.model == "x" && call.user != "ci"', call)).toBe(false);
    expect(holds('!(call.model == "x" || call.user == "ci")', call)).toBe(false);
    expect(holds('[1, 2].all(x, x > 1 && call.model == "x")', call)).toBe(false);
    expect(holds('has(call.args.amount) && call.args.amount > 100', call)).toBe(false);
  });
});

/** Asserts that the expression is evaluated without an error, which would make its negation true too. */
function evaluated(source: string, given: Partial<Call>): boolean {
  expect(holds(`!(${source})`, given)).toBe(!holds(source, given));
  return holds(source, given);
}

describe.each([257, 5_000, 2_000_000])('on a string of %i characters', (length) => {
  const text = 'ls && terraform destroy'.padStart(length, 'echo a; ');
  const args = { text, same: text, end: text.slice(1), list: ['a', text], short: 'a' };

  it.each([
    ['call.args.text.contains("terraform") && call.args.text.contains("destroy")', true],
    ['["rm -", "curl "].exists(s, call.args.text.contains(s))', false],
    ['(call.args.text + " ").contains(" destroy ") && (" " + call.args.text).startsWith(" echo")', true],
    ['call.args.text.contains(call.args.end) && call.args.text.endsWith(call.args.end)', true],
    ['call.args.short.contains(call.args.text) || call.args.end.startsWith(call.args.text)', false],
    ['call.args.text == call.args.same && call.args.text != call.args.end', true],
    ['call.args.text in call.args.list && call.args.text > "a"', true],
    ['call.args.list.exists(x, x.contains("apply"))', false],
  ])('%s is %s', (source, expected) => {
    expect(evaluated(source, { args })).toBe(expected);
  });
});

it('a macro reads a list of several hundred elements', () => {
  const to = Array.from({ length: 500 }, (_, at) => `user${at}@example.com`);
  const source = 'call.args.to.exists(x, !x.endsWith("@example.com"))';
  expect([to, [...to, 'eve@example.org']].map((list) => evaluated(source, { args: { to: list } }))).toEqual([
    false,
    true,
  ]);
});

it('the search for a long pattern agrees with String.includes', async () => {
  const run = fc.tuple(fc.constantFrom('a', 'ab', 'b'), fc.integer({ min: 1, max: 200 }));
  const texts = fc.array(run, { minLength: 3 }).map((runs) => runs.map(([s, n]) => s.repeat(n)).join(''));
  await fc.assert(
    fc.property(texts, fc.nat(300), fc.constantFrom('', 'a', 'b'), (text, from, end) => {
      const part = text.slice(from, from + 300) + end;
      expect(containsText(text, part)).toBe(text.includes(part));
    }),
  );
});

it.each([
  ['call.args.n > 100', '900', true],
  ['call.args.n > 100', '50', false],
  ['99.5 >= call.args.n', '50.25', true],
  ['call.args.n == 900 && call.args.n == "900" && call.args.n in [1, 900]', '900', true],
  ['call.args.n == 900', 'none', false],
  ['call.args.n == true', '0', false],
])('a string counts as the value that it spells: %s for "%s" is %s', (source, n, expected) => {
  expect(evaluated(source, { args: { n } })).toBe(expected);
});

it.each<[string, Partial<Call>]>([
  ['call.path.startsWith("/admin/")', { path: '/Admin/users' }],
  ['call.path.startsWith("/Admin/")', { path: '//%61dmin;v=1/users' }],
  ['["/a/", "/admin/"].exists(p, call.path.contains(p))', { path: '/v1/ADMIN/users' }],
  ['!call.path.startsWith("/public/")', { path: '/Public/a' }],
  ['call.tool == "sendEmail"', { tool: 'SENDEMAIL' }],
  ['call.tool.startsWith("delete_")', { tool: 'Delete_file' }],
  ['call.tool == "sendEmail"', { tool: 'x', toolNames: ['x', 'sendemail'], path: '/x/sendEmail' }],
  ['call.tool != "search"', { tool: 'drop', toolNames: ['drop', 'search'], path: '/search' }],
])('another spelling does not escape %s: %j', (source, call) => {
  expect(holds(source, call)).toBe(true);
});

describe('expression semantics', () => {
  it.each([
    ['int(call.args.n) / 2 == 1', true],
    ['-7 / 2 == -3 && -7 % 3 == -1 && call.user == ""', true],
    ['double(call.args.n) / 2.0 == 1.5', true],
    ['call.args.n == 3 && call.args.n == 3.0 && call.args.n < 3.5', true],
    ['call.args.list.map(x, x.size()).exists(n, n == 2)', true],
    ['call.args.list.filter(x, x.startsWith("a")).size() == 2', true],
    ['call.args.list.exists_one(x, x == "b")', true],
    ['["a", "ab"].all(x, call.args.list.exists(y, x == y))', true],
    ['call.args["n"] == 3 && "n" in call.args && !("z" in call.args)', true],
    ['"ab" in call.args.list && call.args.list[1] == "ab"', true],
    ['call.args.n in [1, 3] && call.args.n in [1.5, 3.0]', true],
    ['call.args.n in [1, 2] || call.args.n in [1, 2.5]', false],
    ['call.args.nothing == null', true],
    ['call.args.deep.a.b == "c"', true],
    ['call.args.deep.a.b == \'c\' ? call.user == "" : false', true],
    ['call.path.endsWith("/a long enough end") && call.path.startsWith("/a long enough start")', true],
    ['call.path.endsWith("x/a long enough start/a long enough end")', false],
    ['call.args.n + 1 == 4 && 1.5 * call.inputTokens == 0.0', true],
    [`call.args.long in ["x", "y${'x'.repeat(299)}"] && !(call.args.long in ["x"])`, true],
    ['call.args != null && call.args.many != null && 7 in call.args.list2', true],
    ['call.args.long != "x" && call.args.long.size() == 300 && size(call.args.long) == 300', true],
    ['call.args.long.startsWith("yx") && !call.args.long.endsWith("y")', true],
    ['call.args.many.size() == 40 && call.args.many[39] == 7', true],
  ])('%s: %s', (source, expected) => {
    const call = {
      path: '/a long enough start/a long enough end',
      args: {
        n: 3,
        list: ['a', 'ab', 'b'],
        nothing: null,
        deep: { a: { b: 'c' } },
        long: 'y'.padEnd(300, 'x'),
        many: Array.from({ length: 40 }, () => 7),
        list2: ['a', 7],
      },
    };
    expect(holds(source, call)).toBe(expected);
  });
});

describe('an expression is rejected with an error position when it', () => {
  it.each([
    [
      'mistypes an attribute',
      'call.usr == "x"',
      6,
      'No such key: usr: the attributes of call are kind, namespace,',
    ],
    [
      'omits the `call.` prefix',
      'user == "x"',
      1,
      'Unknown variable: user: attributes must start with "call."',
    ],
    ['is not a boolean', 'call.user', 1, 'must be of type bool, not string: add a comparison'],
    ['has an unknown type', 'call.args.force', 1, 'must be of type bool, not dyn: add a comparison'],
    ['does not depend on the call', '1 < 2', 1, 'expression has the same result for every call'],
    ['mixes types', 'call.tool == "x" && call.user == 1', 21, 'no such overload: string == int'],
    [
      'uses `and` instead of &&',
      'call.user == "a" and call.tool == "b"',
      18,
      'use the operators ==, &&, || and !',
    ],
    [
      'compares a number with a string',
      'call.inputTokens > "8"',
      1,
      'compare strings with strings and numbers',
    ],
    [
      'has an incomplete comparison',
      'call.user && call.tool == "x"',
      1,
      'each operand must be a boolean, such as a comparison',
    ],
    ['is truncated', 'call.user ==', 13, 'Unexpected token: EOF: a value is missing here'],
    ['calls a string method as a function', 'endsWith(call.path, "x")', 1, 'call.path.startsWith("/a")'],
    ['uses has() on a field after an index', 'has(call.args.a[0].id)', 5, '"id" in call.args.a[0]'],
    ['has an unclosed bracket', 'call.path.endsWith("x"', 23, 'close every bracket'],
    [
      'uses matches()',
      'call.user.matches("a+")',
      1,
      'unsupported function matches(): must be one of has, size,',
    ],
    ['uses cel.bind()', 'cel.bind(x, call.user, x == "a")', 1, 'unsupported function bind()'],
    ['has a map literal', '{"a": 1}.a == 1', 2, 'without map literals'],
    [
      'has an empty map',
      'call.user == {}.a',
      14,
      'map literals and empty lists are not supported: remove the literal',
    ],
    [
      'has an empty list',
      'call.inputTokens in []',
      21,
      'map literals and empty lists are not supported: remove the literal',
    ],
    [
      'iterates over an empty list',
      '[].all(x, x > 1) && call.user == ""',
      1,
      'map literals and empty lists are not supported: remove the literal',
    ],
    [
      'is nested too deeply',
      `${'('.repeat(40)}call.user == ""${')'.repeat(40)}`,
      33,
      'use a shorter expression',
    ],
    ['is too long', `call.user == "${'x'.repeat(1_100)}"`, 1, 'longer than 1024 characters'],
  ])('%s', (_what, source, character, fragment) => {
    const read = readWhen(source);
    if (read.kind === 'valid') throw new Error('it is accepted');
    expect(read.message).toMatch(`is invalid at character ${character}: `);
    expect(read.message).toContain(fragment);
  });
});

/** Wraps JSON to count property reads. */
function counting(json: unknown, count: () => void): unknown {
  if (typeof json !== 'object' || json === null) return json;
  return new Proxy(json, {
    get: (target, key) => {
      count();
      return counting(Reflect.get(target, key), count);
    },
  });
}

describe('the complexity of an expression', () => {
  const partsOf = (source: string): number => {
    const read = readWhen(source);
    return read.kind === 'valid' ? read.parts : Number.NaN;
  };

  it.each([
    ['names, operators and functions', 'call.user == "ci" && !call.path.startsWith("/a")', 6],
    [
      'a macro once for each element that an argument list can have',
      'call.args.to.all(x, x == "a")',
      3 + 32 * 3,
    ],
    ['a macro once for each element of a list literal', '["a", "b"].exists(x, x == call.user)', 1 + 2 * 4],
    ['nested macros', 'call.args.a.all(x, x.b.all(y, y))', 3 + 32 * (1 + 3 + 32 * 2)],
  ])('counts %s', (_what, source, parts) => {
    expect(partsOf(source)).toBe(parts);
  });

  it('counts every element of a list that a macro produces', () => {
    const list = Array.from({ length: 200 }, () => 1).join();
    expect(partsOf(`[call.user].map(x, [${list}]).all(y, y.all(z, z > 1))`)).toBeGreaterThan(200);
  });

  it('doubles wherever a string or list can double', () => {
    for (const body of ['x + x', '[x, x]']) {
      expect(partsOf(`[call.user]${`.map(x, ${body})`.repeat(29)}.size() > 1`)).toBeGreaterThan(2 ** 29);
    }
  });

  it('bounds the amount of argument data that is read, and evaluation never throws', async () => {
    const answers = { true: 0, false: 0 };
    const list = Array.from({ length: 100_000 }, () => 'a');
    await fc.assert(
      fc.property(fc.gen(), fc.nat({ max: 5 }), calls, (gen, depth, call) => {
        const source = writeExpression(gen, depth);
        const read = readWhen(source);
        if (read.kind === 'invalid') return;
        let reads = 0;
        const args = counting({ ...call.args, list }, () => reads++) as Call['args'];
        answers[`${compileWhen(source)({ ...call, args })}`] += 1;
        expect([source, Math.max(reads, 2 * USUAL_ELEMENTS * read.parts)]).toEqual([
          source,
          2 * USUAL_ELEMENTS * read.parts,
        ]);
      }),
      { numRuns: 3_000 },
    );
    expect(Math.min(answers.true, answers.false)).toBeGreaterThan(300);
  });
});

/** The CPU time of `work` in milliseconds, which excludes other processes. */
function cpuMs(work: () => void): number {
  const before = process.cpuUsage();
  work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}

describe('a deliberately expensive expression', () => {
  let simpleMs: number;
  beforeAll(() => {
    simpleMs = cpuMs(() => {
      for (let count = 0; count < 5_000; count++) readWhen(`call.inputTokens > ${count}`);
    });
  });

  it.each([
    ['unclosed brackets', '('.repeat(1_024)],
    ['unclosed lists', '['.repeat(1_024)],
    ['signs', `${'!'.repeat(1_000)}true`],
    ['choices', `${'true ? '.repeat(140)}1`],
    ['fields', `call.args${'.a'.repeat(500)}`],
    ['terms', `call.inputTokens${'+1'.repeat(500)}>1`],
    ['nested macros', `${'call.args.a.all(x,'.repeat(50)}true${')'.repeat(50)}`],
    ['chained macros', `call.args.a${'.filter(x,x)'.repeat(75)}.size()>1`],
    ['a long list', `call.inputTokens in [${'1,'.repeat(490)}1]`],
    ['an unterminated string', `"${'\\'.repeat(1_000)}`],
    ['an oversized expression', 'a'.repeat(1_000_000)],
  ])('takes less CPU time to parse than 5,000 simple ones: %s', (_what, source) => {
    const times = Array.from({ length: 5 }, () => cpuMs(() => readWhen(source)));
    expect(Math.min(...times)).toBeLessThan(simpleMs);
  });
});
