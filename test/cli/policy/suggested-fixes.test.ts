// Each change to a policy that a denial suggests is valid, and lets the denied call pass.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parsePolicyFiles } from '../../../cli/policy/policy-yaml.ts';
import { MAX_DETAIL_LENGTH } from '../../../core/denial/fit-denial.ts';
import { sendCall } from '../../send-call.ts';
import { policyOf, startGoverned } from '../../sidecar/governed.ts';

const ROOT = join(import.meta.dirname, '../../..');
const SOURCES = [
  'core/{approvals,decide,denial,lease,runaways,stops,subscriptions}/**/*.ts',
  'sidecar/{a2a,call,front-ends,identity,jobs,mcp,protocol,steps,tasks}/**/*.ts',
];

const BUDGET = 'budget: {limit: 30000, period: Day}';
const STRICT_RATE = '{limit: 30000, window: 1m, burst: 15000, strict: true}';

/** By the words of a denial: what a person then does to the fields of the policy's limits. */
const FIXES: Readonly<Record<string, (limits: string[]) => string[]>> = {
  'set `reserve: Learned`': (limits) =>
    limits.map((limit) => `${limit.replace(', reserve: Strict', '')}, reserve: Learned`),
  'remove `strict: true`': (limits) => limits.map((limit) => limit.replaceAll(', strict: true', '')),
  'add a limit in USD': (limits) => [...limits, `unit: USD, ${BUDGET}`],
  'use only Requests limits': () => [`unit: Requests, ${BUDGET}`],
  'select fewer with match.keys': (limits) =>
    limits.map((limit) => `${limit}, match: {keys: {"claim:groups": ["team-*"]}}`),
};

const CALLS = {
  'a web search': ['/openai/v1/responses', { model: 'gpt-5', input: 'hi', tools: [{ type: 'web_search' }] }],
  'a long first prompt': [
    '/openai/v1/responses',
    { model: 'gpt-4o', input: 'word '.repeat(9_000), max_output_tokens: 1_000 },
  ],
  'speech by the token': [
    '/openai/v1/audio/speech',
    { model: 'gpt-4o-mini-tts', input: 'hi', stream_format: 'sse' },
  ],
  'speech by the character': ['/openai/v1/audio/speech', { model: 'tts-1', input: 'hi' }],
  'a background interaction': [
    '/gemini/v1beta/interactions',
    { model: 'gemini-2.5-flash', input: 'hi', background: true },
  ],
} as const;

function toCheckedPolicy(limits: readonly string[]): string {
  const text = policyOf(limits.map((fields, at) => `{name: limit-${at}, ${fields}}`));
  expect(parsePolicyFiles([{ name: 'policy.yaml', text }], 'new'), text).toMatchObject({ kind: 'loaded' });
  return text;
}

async function denialOf(call: keyof typeof CALLS, limits: readonly string[]): Promise<string | undefined> {
  const governed = await startGoverned({ policies: toCheckedPolicy(limits) });
  try {
    const [path, body] = CALLS[call];
    const response = await sendCall(governed.url + path, body);
    const text = await response.text();
    return response.headers.has('flyball-reason') ? text : undefined;
  } finally {
    await governed.close();
  }
}

it.each([
  ['a web search', `rates: [${STRICT_RATE}]`, 1],
  ['a web search', `${BUDGET}, reserve: Strict`, 1],
  ['a web search', `rates: [{limit: 20000, window: 1s}, ${STRICT_RATE}], reserve: Strict`, 2],
  ['a long first prompt', `rates: [${STRICT_RATE}]`, 1],
  ['speech by the token', `rates: [${STRICT_RATE}]`, 1],
  ['speech by the character', BUDGET, 1],
  ['a background interaction', BUDGET, 1],
] as const)('%s under %s passes after %i of the suggested fixes', async (call, bound, steps) => {
  let limits = [`unit: TotalTokens, ${bound}`];
  for (let step = 0; step < steps; step++) {
    const denial = await denialOf(call, limits);
    const fix = Object.entries(FIXES).find(([words]) => denial?.includes(words))?.[1];
    if (fix === undefined) throw new Error(`no fix in the denial: ${denial}`);
    limits = fix(limits);
  }
  expect(await denialOf(call, limits)).toBeUndefined();
});

it.each(Object.entries(FIXES))('"%s" is valid for a limit per group', (_, fix) => {
  toCheckedPolicy(fix([`unit: TotalTokens, per: ["claim:groups"], ${BUDGET}`]));
});

function codeLines(): string[] {
  return globSync(SOURCES, { cwd: ROOT })
    .flatMap((file) => readFileSync(join(ROOT, file), 'utf8').split('\n'))
    .filter((line) => !/^\s*(?:\/\/|\/?\*|doc: )/.test(line));
}

it('every message that suggests a value for a policy field has a tested fix', () => {
  const schema = readFileSync(join(ROOT, 'docs/ratelimitpolicy.schema.json'), 'utf8');
  const suggestions = codeLines().filter((line) => {
    const field = /\b(?:set|add|use|remove|with) (?:\\?`(?=\w+: )|(?=\w+\.\w))(\w+)/i.exec(line)?.[1];
    return field !== undefined && schema.includes(`"${field}": {`);
  });
  expect(suggestions).not.toEqual([]);
  expect(suggestions.filter((line) => !Object.keys(FIXES).some((words) => line.includes(words)))).toEqual([]);
});

it('every cause of an unbounded cost leaves room for the fix', () => {
  const room = MAX_DETAIL_LENGTH - ' To allow the call, remove `strict: true` from the limit.'.length;
  const causes = codeLines().flatMap((line) => /The limit is strict, but [^']*/.exec(line) ?? []);
  expect(causes).not.toEqual([]);
  expect(causes.filter(({ length }) => length > room)).toEqual([]);
});
