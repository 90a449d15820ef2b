// Runs the runaway rules on the requests of healthy and looping agents. The results are published in the docs.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { RunawayRules } from '../../../../core/runaways/runaway-rules.ts';
import { turns as anthropic } from '../../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { turns as gemini } from '../../../../sidecar/protocol/gemini/generate/endpoint.ts';
import { turns as chat } from '../../../../sidecar/protocol/openai/chat/turns.ts';
import { turns as responses } from '../../../../sidecar/protocol/openai/responses/endpoint.ts';
import { readTurn } from '../../protocol/turn-of.ts';
import { HEALTHY } from './patterns/healthy.ts';
import { HEALTHY_2 } from './patterns/healthy-2.ts';
import { LOOPING } from './patterns/looping.ts';
import { LOOPING_2 } from './patterns/looping-2.ts';
import type { PatternTurn } from './patterns/pattern.ts';
import { REPEATING, REPEATING_HEALTHY } from './patterns/repeating.ts';

const DIALECTS = { anthropic, chat, responses, gemini };
type Dialect = keyof typeof DIALECTS;

const replyOf = (content: string | undefined): object[] => (content ? [{ role: 'user', content }] : []);

/** Only Anthropic's and Gemini's requests flag failures. */
const REQUESTS: Record<Dialect, (turn: PatternTurn) => object> = {
  anthropic: ({ says, calls = [], user }) => ({
    messages: [
      {
        role: 'assistant',
        content: [
          { type: 'text', text: says },
          ...calls.map(({ tool, args }, at) => ({ type: 'tool_use', id: `c${at}`, name: tool, input: args })),
        ],
      },
      {
        role: 'user',
        content: calls.map(({ result, isError }, at) => ({
          type: 'tool_result',
          tool_use_id: `c${at}`,
          content: result,
          is_error: isError,
        })),
      },
      ...replyOf(user),
    ],
  }),
  chat: ({ says, calls = [], user }) => ({
    messages: [
      {
        role: 'assistant',
        content: says,
        tool_calls: calls.map(({ tool, args }, at) => ({
          id: `c${at}`,
          function: { name: tool, arguments: JSON.stringify(args) },
        })),
      },
      ...calls.map(({ result }, at) => ({ role: 'tool', tool_call_id: `c${at}`, content: result })),
      ...replyOf(user),
    ],
  }),
  responses: ({ says, calls = [], user }) => ({
    input: [
      { role: 'assistant', content: says },
      ...calls.map(({ tool, args }, at) => ({
        type: 'function_call',
        call_id: `c${at}`,
        name: tool,
        arguments: JSON.stringify(args),
      })),
      ...calls.map(({ result }, at) => ({ type: 'function_call_output', call_id: `c${at}`, output: result })),
      ...replyOf(user),
    ],
  }),
  gemini: ({ says, calls = [], user }) => ({
    contents: [
      {
        role: 'model',
        parts: [{ text: says }, ...calls.map(({ tool, args }) => ({ functionCall: { name: tool, args } }))],
      },
      {
        role: 'user',
        parts: calls.map(({ result, isError }) => ({
          functionResponse: { response: { [isError ? 'error' : 'output']: result } },
        })),
      },
      { role: 'user', parts: user ? [{ text: user }] : [] },
    ],
  }),
};

/** The action taken on each call. Requests contain only their last turn, because nothing else is read. */
function play(pattern: (turn: number) => PatternTurn, api: Dialect, calls: number): (string | undefined)[] {
  const rules = new RunawayRules();
  return Array.from({ length: calls }, (_, at) => {
    const { news = [], move } =
      readTurn(Buffer.from(JSON.stringify(REQUESTS[api](pattern(at)))), DIALECTS[api]) ?? {};
    expect(news).not.toEqual([]);
    const turn = { length: at + 1, news, move };
    return rules.judge({ conversation: 1, target: 1, turn, lineage: undefined }, 0, true)?.act;
  });
}

describe.each(['anthropic', 'chat', 'responses', 'gemini'] as const)(
  'runaway detection in the %s API',
  (api) => {
    it('no normal call pattern is warned, held or stopped within 60 calls', () => {
      const met = Object.entries({ ...HEALTHY, ...HEALTHY_2 }).filter(([, pattern]) =>
        play(pattern, api, 60).some(Boolean),
      );
      expect(met.map(([name]) => name)).toEqual([]);
    });

    it.each(REPEATING)('holds %s from call %d, but never stops it', (_, heldAt, pattern) => {
      const acts = play(pattern, api, 60);
      expect(acts.indexOf('hold') + 1).toBe(heldAt);
      expect(acts).not.toContain('stop');
    });

    it.each(Object.entries(REPEATING_HEALTHY))('does not hold %s', (_, pattern) => {
      expect(play(pattern, api, 60)).not.toContain('hold');
    });

    it.each([
      ['first', LOOPING],
      ['second', LOOPING_2],
    ])('at least 28 loops in the %s set get a note within 20 calls, as documented', (set, patterns) => {
      const loops = Object.entries(patterns).map(([name, pattern]) => ({
        name,
        acts: play(pattern, api, 20),
      }));
      const counts = ['note', 'hold', 'stop'].map(
        (act) => loops.filter(({ acts }) => acts.includes(act)).length,
      );
      const missed = loops.filter(({ acts }) => !acts.includes('note')).map(({ name }) => name);
      const page = readFileSync(new URL('../../../../bench/README.md', import.meta.url), 'utf8');
      expect(page.split('\n').find((line) => line.startsWith(`| ${set} set, tuned`))).toBe(
        `| ${set} set, tuned | 0 / 0 / 0 | ${counts.join(' / ')} | ${missed.join('; ')} |`,
      );
      expect(counts[0]).toBeGreaterThanOrEqual(28);
    });
  },
);
