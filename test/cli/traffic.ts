// Hours of seeded traffic from a few agents, both as a decision log and as calls to replay.

import { type Call, UNKNOWN } from '../../core/call/call.ts';
import { createChoices } from '../../scripts/corpus/random.ts';
import { createDecisionIds } from '../../sidecar/call/decision-id.ts';
import { LogFormat } from '../../sidecar/observe/records/log-format.ts';
import { createCall } from '../core/sample-rules.ts';
import { decisionOf, settlementOf } from '../sidecar/observe/records/log-samples.ts';

/** One call of the traffic. */
export type PlayedCall = {
  readonly atMs: number;
  readonly durationMs: number;
  readonly call: Call;
  readonly input: number;
  readonly output: number;
  readonly costMicros: number;
};

export const TRAFFIC_START_MS = Date.UTC(2026, 10, 2, 7, 30);

/** Calls of a coder with several users, a crawler that calls tools in bursts, and a mailer that seldom calls. */
export function createTraffic(seed: number, hours: number): PlayedCall[] {
  const { between, pick } = createChoices(seed);
  const endMs = TRAFFIC_START_MS + hours * 3_600_000;
  const calls: PlayedCall[] = [];
  const chat = (atMs: number, agent: string, user: string): number => {
    // Most calls are small, some are large.
    const input = between(200, 2_000) * (between(1, 12) === 1 ? between(4, 20) : 1);
    const output = between(20, 800);
    const durationMs = 300 + output * between(4, 12);
    const call = createCall({ agent, user, model: pick(['gpt-5-mini', 'gpt-5']) });
    calls.push({ atMs, durationMs, call, input, output, costMicros: Math.ceil(input / 4) + 2 * output });
    return atMs + durationMs;
  };
  const tool = (atMs: number, agent: string, name: string): void => {
    const call = createCall({
      agent,
      kind: 'HTTP',
      upstream: 'tools',
      model: UNKNOWN,
      tool: name,
      toolNames: [name],
    });
    calls.push({ atMs, durationMs: between(50, 4_000), call, input: 0, output: 0, costMicros: 0 });
  };
  for (let now = TRAFFIC_START_MS; now < endMs; now += between(5_000, 300_000)) {
    const user = pick(['ann', 'bob', 'cid', 'dan', 'eve']);
    for (let at = now, left = between(2, 25); left > 0; left--)
      at = chat(at, 'coder', user) + between(100, 3_000);
  }
  for (let now = TRAFFIC_START_MS; now < endMs; now += between(60_000, 400_000)) {
    const burst = between(5, 30);
    for (let i = 0; i < burst; i++)
      tool(now + between(0, 6_000), 'crawler', pick(['fetch', 'fetch', 'search']));
    chat(now + 8_000, 'crawler', UNKNOWN);
  }
  for (let now = TRAFFIC_START_MS; now < endMs; now += between(200_000, 2_000_000))
    chat(now, 'mailer', UNKNOWN);
  return calls.filter(({ atMs }) => atMs < endMs).sort((a, b) => a.atMs - b.atMs);
}

/** The log of this traffic under Shadow policies, in the order in which a process writes it. */
export function logOf(calls: readonly PlayedCall[]): string {
  const ids = createDecisionIds(TRAFFIC_START_MS, 7);
  const format = new LogFormat();
  const lines = calls.flatMap(({ atMs, durationMs, call, input, output, costMicros }, i) => {
    const id = ids.next();
    const outcome = i % 50 === 0 ? 'shadow' : 'allow';
    const usage = { inputTokens: input, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: output };
    const endMs = atMs + durationMs;
    return [
      { atMs, text: format.decision(decisionOf(id, { call, wallMs: atMs, outcome })) },
      {
        atMs: endMs,
        text: format.settlement(settlementOf(id, { wallMs: endMs, durationMs, usage, costMicros })),
      },
    ];
  });
  return lines
    .sort((a, b) => a.atMs - b.atMs)
    .map(({ text }) => text)
    .join('');
}
