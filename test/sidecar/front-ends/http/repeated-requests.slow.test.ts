// Conversations that resend their history, tested through a complete sidecar.

import * as fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { KnownRuns } from '../../../../sidecar/protocol/json/known-runs.ts';
import { sendCall } from '../../../send-call.ts';
import { policyOf } from '../../governed.ts';
import { ask, HEADERS, PLAIN, start } from '../../steps/model-tools/forms.ts';
import { HASTY, ITEMS, watching } from '../../steps/runaways/loops.ts';
import { startRecorder } from '../../tasks/world.ts';
import { readUsed, untilClear } from './books.ts';
import { everyUpstream } from './scripted-upstream.ts';

const code = (name: string, bytes: number) =>
  ''.padEnd(bytes, `const ${name} = read("Größe", 17); // as it was\n`);

const SYSTEM = code('system', 50_000);
const TOOLS = ['read', 'delete_file', 'write', 'search'].map((name) => ({
  name,
  description: code(name, 5_000),
}));
const DELETE = { name: 'delete_file', arguments: '{}' };

/** The responses report no usage, so each call is charged its estimate. */
const APIS = {
  anthropic: {
    toRequest: (messages: object[], user_id: string) => ({
      messages,
      system: SYSTEM,
      tools: TOOLS,
      metadata: { user_id },
    }),
    done: { content: [{ type: 'text', text: 'Done.' }], stop_reason: 'end_turn' },
    deletes: {
      content: [{ type: 'tool_use', id: 'a', name: DELETE.name, input: {} }],
      stop_reason: 'tool_use',
    },
    itemsOf: (answer: string) => [{ role: 'assistant', content: JSON.parse(answer).content }],
  },
  responses: {
    toRequest: (input: object[], user: string) => ({
      instructions: SYSTEM,
      input,
      tools: TOOLS.map((tool) => ({ type: 'function', ...tool })),
      user,
    }),
    done: {
      status: 'completed',
      output: [{ type: 'message', role: 'assistant', content: [{ type: 'output_text', text: 'Done.' }] }],
    },
    deletes: { status: 'completed', output: [{ type: 'function_call', call_id: 'a', ...DELETE }] },
    itemsOf: (answer: string): object[] => JSON.parse(answer).output,
  },
  chat: {
    toRequest: (history: object[], user: string) => ({
      messages: [{ role: 'system', content: SYSTEM }, ...history],
      tools: TOOLS.map((tool) => ({ type: 'function', function: tool })),
      user,
    }),
    done: { choices: [{ message: { role: 'assistant', content: 'Done.' }, finish_reason: 'stop' }] },
    deletes: {
      choices: [
        {
          message: { role: 'assistant', tool_calls: [{ id: 'a', type: 'function', function: DELETE }] },
          finish_reason: 'tool_calls',
        },
      ],
    },
    itemsOf: (answer: string): object[] => [JSON.parse(answer).choices[0].message],
  },
};
type Api = keyof typeof APIS;

const LIMITS = [
  '{name: tokens, unit: InputTokens, budget: {limit: 900M, period: Total}}',
  '{name: each, per: [user], unit: InputTokens, budget: {limit: 450k, period: Total}}',
];
const TOOL_RULES = '  restrictedTools: ["delete_*"]\n  hideRestrictedTools: true\n';
const POLICIES = `${policyOf(LIMITS, TOOL_RULES)}---\n${watching('Quarantine')}`;

/** `edit` shortens an earlier result, `compact` drops the older half, and in `delete` a call is withheld. */
const turn = fc.record({
  kind: fc.constantFrom('grow', 'grow', 'edit', 'compact', 'delete'),
  at: fc.nat(),
  resultBytes: fc.constantFrom(30, 3_000, 5_000, 20_000),
});
type Turn = typeof turn extends fc.Arbitrary<infer Value> ? Value : never;

/** The items of one step of the history. */
type Step = (isLast: boolean) => object[];

/** Applies this turn's edit or compaction, if any, to the earlier steps. */
function rewrite(steps: Step[], { kind, at }: Turn, edited: Step): void {
  if (kind === 'edit') steps[at % (steps.length + 1)] = edited;
  if (kind === 'compact') steps.splice(0, steps.length / 2);
}

/** The number of final turns, in which the agent loops and the calls come from a different user. */
const LOOP_TURNS = 6;

/** Records what the agent, the provider and the usage accounting see in each turn. */
async function play(api: Api, turns: readonly Turn[]) {
  const { toRequest, done, deletes, itemsOf } = APIS[api];
  const answers: object[] = [];
  const provider = await startRecorder((response) =>
    response
      .writeHead(200, { 'content-type': 'application/json' })
      .end(JSON.stringify(answers.pop() ?? done)),
  );
  const upstreams = everyUpstream({ url: provider.url.origin });
  const governed = await start({ policies: POLICIES, settings: { upstreams } });
  const stepOf =
    (id: string, bytes: number): Step =>
    (isLast) =>
      ITEMS[api]({ args: { bytes }, result: code(`part${bytes}`, bytes) }, id, isLast);
  const steps: Step[] = [];
  const stuck = Array<Turn>(LOOP_TURNS).fill({ kind: 'grow', at: 0, resultBytes: 5_000 });
  const seen = [];
  for (const [number, each] of [...turns, ...stuck].entries()) {
    const { kind, resultBytes } = each;
    const isStuck = number >= turns.length;
    rewrite(steps, each, stepOf(`edited_${number}`, 20));
    if (kind === 'delete') answers.push(deletes);
    steps.push(stepOf(`call_${number}`, resultBytes + (isStuck ? 0 : number)));
    const history = [
      { role: 'user', content: 'Mend the build.' },
      ...steps.flatMap((step) => step(step === steps.at(-1))),
    ];
    const response = await sendCall(
      governed.url + PLAIN[api].path,
      JSON.stringify({ ...PLAIN[api].body, ...toRequest(history, isStuck ? 'bob' : 'ann') }),
      { ...HEADERS, ...HASTY },
    );
    const answer = await response.text();
    if (kind === 'delete' && response.ok)
      steps.push(() => [...itemsOf(answer), { role: 'user', content: 'Go on.' }]);
    answers.length = 0;
    await untilClear(governed);
    seen.push({
      status: response.status,
      answer: withoutIds(answer),
      runaway: response.headers.get('flyball-runaway'),
      removed: response.headers.get('flyball-tools-removed'),
      sent: provider.calls.splice(0).map(({ body }) => withoutIds(body)),
      tokens: (await readUsed(governed)).tokens,
    });
  }
  return seen;
}

/** Notices and decisions have random ids. */
function withoutIds(text: string): string {
  return text.replace(/(?:[0-9a-f]{24}|[0-9A-Z]{26})\b/g, 'ID');
}

/** Counts the bytes that the sidecars recognize. While `forgets` is set, the cache is empty for each body. */
function watchCache() {
  const { within } = KnownRuns.prototype;
  const cache = { forgets: false, foundBytes: 0 };
  const spy = vi.spyOn(KnownRuns.prototype, 'within').mockImplementation(function (this: KnownRuns, scope) {
    const finder = within.call(cache.forgets ? new KnownRuns() : this, scope);
    return {
      ...finder,
      find: (place) => {
        const run = finder.find(place);
        cache.foundBytes += run?.bytes ?? 0;
        return run;
      },
    };
  });
  onTestFinished(() => spy.mockRestore());
  return cache;
}

describe('a cached conversation', () => {
  it.each(['anthropic', 'responses', 'chat'] as const)(
    'gets the same decisions, estimates and forwarded bytes as an uncached one: %s',
    async (api) => {
      const cache = watchCache();
      const all: Awaited<ReturnType<typeof play>> = [];
      const property = fc.property(fc.array(turn, { minLength: 10, maxLength: 12 }), async (turns) => {
        cache.forgets = true;
        const unknown = await play(api, turns);
        cache.forgets = false;
        expect(await play(api, turns)).toEqual(unknown);
        all.push(...unknown);
      });
      await fc.assert(property, { seed: 1, numRuns: 2, endOnFailure: true });
      // Check that the cache and every kind of rule were exercised.
      expect(cache.foundBytes).toBeGreaterThan(all.length * SYSTEM.length);
      expect(new Set(all.map(({ status }) => status))).toEqual(new Set([200, 429]));
      expect(all.some(({ sent }) => sent[0]?.includes('delete_file was not run'))).toBe(true);
      expect(all.some(({ runaway }) => runaway !== null)).toBe(true);
    },
  );

  it('is reused only for the same agent, user header, session, API and revision, and a user named in the body affects only who is charged', async () => {
    const cache = watchCache();
    const limits = ['{name: each, per: [user], unit: Requests, budget: {limit: 100, period: Total}}'];
    const governed = await start({ policies: policyOf(limits) });
    const isRecognized = async ({
      url = governed.url,
      form = PLAIN.chat,
      user = 'ann',
      headers = {},
    } = {}) => {
      cache.foundBytes = 0;
      await ask({ url }, form, { user, tools: [], system: SYSTEM + SYSTEM }, { headers });
      return cache.foundBytes > 0;
    };
    expect([await isRecognized(), await isRecognized(), await isRecognized({ user: 'bob' })]).toEqual([
      false,
      true,
      true,
    ]);
    expect(await readUsed(governed, { 'flyball-user': 'bob' })).toEqual({ each: 1 });
    for (const other of [
      { url: `${governed.url}/@other` },
      { headers: { 'flyball-user': 'bob' } },
      { headers: { 'flyball-session': 'other' } },
      { form: PLAIN.responses },
    ])
      expect([await isRecognized(other), await isRecognized(other)]).toEqual([false, true]);
    governed.change(policyOf(limits, TOOL_RULES));
    expect([await isRecognized(), await isRecognized()]).toEqual([false, true]);
  });
});
