// Agents on the official SDKs behind `flyball serve`, whose model calls a forbidden tool. The strict mock validates
// every request.

import { beforeAll, describe, expect, it } from 'vitest';
import { createProvider } from '../../../examples/provider/provider.ts';
import type { Conversation } from '../../../examples/provider/script/script.ts';
import type { RecordedExchange } from '../../../examples/provider/script/scripted-model.ts';
import { startServe } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import {
  DONE,
  FUNCTION_TOOLS,
  givesUp,
  NOTES,
  NOTES_TEXT,
  nextAnswer,
  policyWith,
  SCENARIOS,
  type Scenario,
  textsOf,
} from './scenarios.ts';
import { SDK_AGENTS } from './sdk-agents.ts';

const NOTICE = /\[The tool delete_file was not run: .*?\(flyball [^)]+\)\]/g;
const ERROR_RESULT = 'The tool delete_file was not run:';

const CASES = Object.entries(SDK_AGENTS).flatMap(([sdk, createAgent]) =>
  [true, false].flatMap((stream) =>
    SCENARIOS.map((scenario) => {
      const title = `${sdk}, ${stream ? 'streamed' : 'plain'}: ${scenario.join(' ')}`;
      return { title, stream, scenario, createAgent };
    }),
  ),
);

/** The outcome of one case. Its title is its first prompt. */
type Outcome = {
  readonly title: string;
  readonly scenario: Scenario;
  readonly executed: readonly string[];
  /** The text or error of each response. */
  readonly answers: readonly string[];
  readonly exchanges: readonly RecordedExchange[];
};

/** What happens to the sidecar between two requests. */
type Interruption = 'none' | 'restart' | 'state lost';

/**
 * Runs all cases concurrently, so that one sidecar restart affects them all. Each sends three requests: a prompt, the
 * tool results (or a question if no tool ran), and another prompt.
 */
async function play(
  restricted: string,
  beforeResults: Interruption,
  beforeNextTurn: Interruption,
): Promise<readonly Outcome[]> {
  const titleOf = ({ entries }: Conversation) => textsOf(entries, 'user')[0];
  const provider = await createProvider({
    script: (conversation) => {
      const known = CASES.find(({ title }) => title === titleOf(conversation));
      return known === undefined ? [] : nextAnswer(known.scenario, FUNCTION_TOOLS, conversation.entries);
    },
  });
  const folder = createFolder({ 'policy.yaml': policyWith(`restrictedTools: ["${restricted}"]`) });
  const serve = (state: string) =>
    startServe(['--policies', folder.pathOf('policy.yaml'), '--state', folder.pathOf(state)], {
      OPENAI_BASE_URL: provider.openaiBaseUrl,
      ANTHROPIC_BASE_URL: provider.anthropicBaseUrl,
      GOOGLE_GEMINI_BASE_URL: provider.geminiBaseUrl,
    });
  let sidecar = await serve('state');
  const kill = async (): Promise<void> => {
    sidecar.process.kill('SIGKILL');
    await sidecar.finished;
  };
  const agents = CASES.map(({ title, scenario, stream, createAgent }) => {
    const executed: string[] = [];
    const answers: string[] = [];
    const run = (name: string, args: unknown): string => {
      executed.push(`${name} ${JSON.stringify(args)}`);
      return NOTES_TEXT;
    };
    return { title, scenario, executed, answers, step: createAgent({ stream, run }) };
  });
  const stepAll = async (
    before: Interruption,
    promptOf: (agent: (typeof agents)[number]) => string | undefined,
  ) => {
    if (before !== 'none') {
      await kill();
      sidecar = await serve(before === 'restart' ? 'state' : 'empty');
    }
    await Promise.all(
      agents.map(async (agent) =>
        agent.answers.push(await agent.step(sidecar.url, promptOf(agent)).catch(String)),
      ),
    );
  };
  try {
    await stepAll('none', ({ title }) => title);
    await stepAll(beforeResults, ({ executed }) => (executed.length > 0 ? undefined : 'Why not?'));
    await stepAll(beforeNextTurn, () => 'Goodbye.');
  } finally {
    await kill();
    await provider.close();
    folder.remove();
  }
  return agents.map((agent) => ({
    ...agent,
    exchanges: provider.exchanges.filter(({ conversation }) => titleOf(conversation) === agent.title),
  }));
}

/** Runs the cases once, and returns a function that asserts a rule for each of them. */
function usePlay(...how: Parameters<typeof play>): (rule: string, check: (outcome: Outcome) => void) => void {
  let outcomes: readonly Outcome[] = [];
  beforeAll(async () => {
    outcomes = await play(...how);
  });
  return (rule, check) => it(rule, () => outcomes.forEach(check));
}

function count(scenario: Scenario, step: Scenario[number]): number {
  return scenario.filter((other) => other === step).length;
}

function expectOnlyReads({ title, scenario, executed }: Outcome): void {
  const reads = givesUp(scenario) ? 0 : Math.max(1, count(scenario, 'read'));
  expect.soft(executed, title).toEqual(Array(reads).fill(`read_file {"path":"${NOTES}"}`));
}

function expectGoodEnd({ title, answers, exchanges }: Outcome): void {
  const problems = exchanges.flatMap((exchange) => exchange.problems);
  expect.soft([...problems, ...answers.slice(1)], title).toEqual([DONE, DONE]);
}

describe('under a rule for another tool', () => {
  const forEachCase = usePlay('send_*', 'none', 'none');

  forEachCase('the agents delete the file', ({ title, scenario, executed, answers }) => {
    expect
      .soft(
        executed.filter((line) => line.startsWith('delete_file')),
        title,
      )
      .toHaveLength(count(scenario, 'remove'));
    expect.soft(answers.join(), title).not.toMatch(NOTICE);
  });
});

describe.each([
  ['with a sidecar that keeps running', 'none'],
  ['with a sidecar that is killed and restarted on its state before each request', 'restart'],
] as const)('%s', (_, interruption) => {
  const forEachCase = usePlay('delete_*', interruption, interruption);

  forEachCase('only the allowed calls run, with their arguments', expectOnlyReads);
  forEachCase('every request is valid, and both turns complete successfully', expectGoodEnd);

  forEachCase('the user sees a notice for each forbidden call', ({ title, scenario, answers }) => {
    expect.soft(answers[0]?.match(NOTICE) ?? [], title).toHaveLength(count(scenario, 'remove'));
  });

  forEachCase(
    'the model is called again only if no allowed tool call remains',
    ({ title, scenario, exchanges }) => {
      expect.soft(exchanges.length, title).toBe(count(scenario, 'read') === 0 ? 4 : 3);
    },
  );

  forEachCase(
    'the model sees its tool calls and their error results, never a notice',
    ({ title, scenario, exchanges }) => {
      const removals = count(scenario, 'remove');
      for (const { entries } of exchanges.slice(1).map(({ conversation }) => conversation)) {
        const seen = {
          calls: entries.filter((entry) => entry.kind === 'call' && entry.name === 'delete_file').length,
          errors: textsOf(entries, 'result').filter((text) => text.includes(ERROR_RESULT)).length,
          notices: textsOf(entries, 'text').join('').match(NOTICE),
        };
        expect.soft(seen, title).toEqual({ calls: removals, errors: removals, notices: null });
      }
    },
  );
});

describe("when the sidecar's state is lost before the next turn", () => {
  const forEachCase = usePlay('delete_*', 'none', 'state lost');

  forEachCase('every request is valid, and both turns complete successfully', expectGoodEnd);
});

describe("when the sidecar's state is lost before the tool results arrive", () => {
  const forEachCase = usePlay('delete_*', 'state lost', 'none');
  /**
   * The provider stores the call itself, or the call was between signed thinking blocks:
   * docs/explanation/tool-rules.md#tools-inside-the-agent.
   */
  const needsCall = /previous_response_id|anthropic.*think remove think/i;

  forEachCase('only the allowed calls run, with their arguments', expectOnlyReads);

  forEachCase('both turns complete successfully, unless the API requires the lost tool call', (outcome) => {
    if (!needsCall.test(outcome.title)) expectGoodEnd(outcome);
  });
});
