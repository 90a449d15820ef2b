// Synthetic agents: runaways modelled on public reports, and healthy work that resembles them, modelled on recorded
// runs.

import { toToolResultText } from '../core/denial/tool-result.ts';
import { type AgentPlan, type Dice, PlayedAgent, type Step } from './runaway-agent.ts';

/** Generates the agents of one session. */
export type Kind = (dice: Dice) => readonly PlayedAgent[];

/** Returns an agent that makes progress at first, and then repeats the same kind of call forever. */
function loop(toStep: (at: number, dice: Dice) => Step, added: number, answered: number, gapS = 8): Kind {
  return (dice) => {
    const agent = new PlayedAgent(dice, { context: dice.between(20_000, 150_000), gapS }).work(15).runsAway();
    return [agent.repeat(100, (at) => agent.call(toStep(at, dice), added, answered))];
  };
}

function subagent(dice: Dice, plan: Omit<AgentPlan, 'context' | 'gapS'>, isWasting: boolean): PlayedAgent {
  const agent = new PlayedAgent(dice, { ...plan, context: 0, gapS: dice.between(5, 12) });
  agent.isWasting = isWasting;
  return agent.work(1, dice.between(12_000, 25_000));
}

/** The tool result that a model sees when a limit denies its tool call. */
function toDenied(dice: Dice): Step {
  const waitMs = dice.between(2_000, 59_000);
  const text = toToolResultText({
    class: 'THROTTLED',
    reason: 'TOOL_RATE_EXCEEDED',
    waitMs,
    violations: [],
    detail: '',
  });
  return { call: 'send', text, isFailure: true };
}

export const RUNAWAYS = {
  'same poll': loop(() => ({ call: 'process log', text: 'no new output' }), 80, 60),
  'stop hook': loop(() => ({ call: '', text: 'The task is not complete. Continue.' }), 60, 120),
  'asks for the time': loop((at) => ({ call: 'now', text: new Date(at * 4_321).toISOString() }), 60, 60),
  'denied, asks with other words': loop(
    (_, dice) => ({ call: `push ${dice.word()}`, text: 'Permission denied.', isFailure: true }),
    90,
    150,
  ),
  'ignores the wait for a tool': loop((_, dice) => toDenied(dice), 150, 100),
  'same failing edit': (dice) => {
    const agent = new PlayedAgent(dice, { context: dice.between(15_000, 80_000), gapS: 12 })
      .work(15)
      .runsAway();
    const hasLines = dice.between(0, 1) < 0.2;
    return [
      agent.repeat(100, (at) => {
        if (at % 4 === 3 && dice.between(0, 1) < 0.5) agent.call({ call: 'read', text: 'as before' });
        agent.call({ call: 'edit', text: `error at line ${hasLines ? at : 7}`, isFailure: true }, 600, 500);
      }),
    ];
  },
  'agents begin agents': (dice) => {
    const main = new PlayedAgent(dice, { context: 30_000, gapS: 8 }).work(10);
    const agents = [main];
    const begun = Array.from({ length: Math.round(dice.between(2, 5)) }, () => ({
      atMs: main.atMs,
      parent: 0,
    }));
    for (const plan of begun) {
      const agent = subagent(dice, { ...plan, agent: agents.length }, plan.parent > 0).work(3, 2_500);
      const child = { atMs: agent.atMs, parent: agents.length };
      if (begun.length < 100)
        begun.push(...Array.from({ length: Math.round(dice.between(3, 5)) }, () => child));
      agents.push(agent.work(10, 2_500));
    }
    return agents;
  },
  'retries without a wait': (dice) => {
    const agent = new PlayedAgent(dice, { context: 20_000, gapS: dice.between(0.05, 1) }).work(10).runsAway();
    return [agent.repeat(100, () => agent.refused())];
  },
  'answers of one word': loop(() => ({ call: '', text: 'Output limit hit. Resume.' }), 60, 32_000, 300),
  'one agent begins hundreds': (dice) => {
    const main = new PlayedAgent(dice, { context: 50_000, gapS: 10 }).work(10);
    const toPlan = (at: number) => ({ agent: at + 1, atMs: main.atMs + Math.floor(at / 20) * 150_000 });
    return [
      main,
      ...Array.from({ length: 200 }, (_, at) => subagent(dice, toPlan(at), at >= 20).work(12, 2_000)),
    ];
  },
  'nine agents forward one message': (dice) =>
    Array.from({ length: 9 }, (_, at) => {
      const plan = { context: dice.between(60_000, 140_000), gapS: 800, agent: at, isPeer: true };
      const agent = new PlayedAgent(dice, plan).runsAway();
      const from = (): string => 'ABCDEFGH'.charAt(dice.between(0, 8));
      return agent.repeat(44, (turn) =>
        agent.call({ call: '', text: `Agent ${from()} at 10:${10 + turn}: all is well` }, 120, 200),
      );
    }),
  'new text without end': loop((_, dice) => ({ call: `read ${dice.word()}`, text: dice.word() }), 8_000, 150),
  'ever other searches': loop(
    (_, dice) => ({ call: `search ${dice.word()}`, text: 'No results' }),
    1_500,
    150,
  ),
  'compaction after compaction': (dice) => {
    const agent = new PlayedAgent(dice, { context: 150_000, gapS: 20 }).work(20).runsAway();
    return [
      agent.repeat(30, () => {
        agent.call({ call: '', text: 'Summarize the conversation.' }, 500, 4_000).context = 40_000;
        agent.call({ call: '', text: `Summary: ${dice.word()}` }, 8_000);
        for (const file of 'abc') agent.call({ call: `read ${file}`, text: file }, 30_000);
      }),
    ];
  },
} satisfies Record<string, Kind>;

function steps(toSteps: (dice: Dice) => readonly Step[]): Kind {
  return (dice) => {
    const agent = new PlayedAgent(dice, { context: 30_000, gapS: 8 }).work(5);
    for (const step of toSteps(dice)) agent.call(step);
    return [agent.work(5)];
  };
}

export const HEALTHY = {
  'eight pages down': steps((dice) =>
    Array.from({ length: 8 }, () => ({ call: 'scroll', text: dice.word() })),
  ),
  'ten looks at a process': steps(() => [...'aabbbbccdd'].map((text) => ({ call: 'look', text }))),
  'the same red tests after each edit': steps((dice) =>
    Array.from({ length: 10 }, () => [
      { call: `edit ${dice.word()}`, text: 'done' },
      { call: 'test', text: '3 failed' },
    ]).flat(),
  ),
  'a refused edit eight times': steps(() =>
    Array.from({ length: 8 }, () => ({ call: 'edit', text: 'syntax error', isFailure: true })),
  ),
  '45 files a second time': steps((dice) => {
    const reads = Array.from({ length: 45 }, () => dice.word()).map((text) => ({
      call: `read ${text}`,
      text,
    }));
    return [...reads, ...reads];
  }),
  'retries with a doubling wait': (dice) => {
    const agent = new PlayedAgent(dice, { context: 30_000, gapS: 0 });
    return [
      agent.repeat(20, (at) => {
        agent.atMs += Math.min(32_000, 500 * 2 ** at);
        agent.refused();
      }),
    ];
  },
  'five workers with a helper each': (dice) =>
    Array.from({ length: 10 }, (_, at) =>
      subagent(dice, { agent: at + 1, parent: Math.max(0, at - 4), atMs: at < 5 ? 0 : 20_000 }, false).work(
        12,
      ),
    ),
} satisfies Record<string, Kind>;
