// Feature interactions: random scenarios on a complete sidecar. See CONTRIBUTING.md.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import * as z from 'zod/mini';
import { DESCRIPTIONS } from '../../core/policy/description.ts';
import { EXAMPLES } from './examples.ts';
import { hasHub } from './hub.ts';
import { judge } from './judge.ts';
import { type Run, type Scenario, type Seen, START_MS } from './model.ts';
import { createRandom, drawScenario, smaller } from './scenario.ts';
import type { Violation } from './story.ts';
import { FAKE_TIMERS, followFakeTimers } from './virtual-time.ts';
import { play, toDocuments } from './world.ts';

const { SEED = 1, FUZZ_CASES = 60, SCENARIO, TALLY, KIND = '' } = process.env;
const seedsOf = (length: number): number[] =>
  Array.from({ length }, (_, at) => Number(SEED) * 1_000_000 + at);

/** Few scenarios have a hub, so each run adds some. */
const HUB_SEEDS = seedsOf(1_000).filter((seed) => hasHub(drawScenario(seed)));
const SEEDS = SCENARIO
  ? [Number(SCENARIO)]
  : [...new Set([...seedsOf(Number(FUZZ_CASES)), ...HUB_SEEDS.slice(0, 3)])];

/** Shorter than the timeout after which `make fuzz` considers a round hung. */
const TIMEOUT_MS = TALLY ? 3_600_000 : 280_000;

async function run(scenario: Scenario): Promise<Run> {
  vi.useFakeTimers({ now: START_MS, ...FAKE_TIMERS });
  const restore = followFakeTimers();
  const { random } = Math;
  Math.random = createRandom(1);
  try {
    return await play(scenario);
  } finally {
    Math.random = random;
    restore();
  }
}

/** Removes parts of the scenario as long as it still produces this kind of violation. */
async function shrink(scenario: Scenario, kind: string): Promise<Scenario> {
  let least = scenario;
  for (let at = 0; ;) {
    const less = smaller(least)[at];
    if (!less) return least;
    // A shrunk policy may be invalid.
    const violations = await run(less).then(judge, () => []);
    if (violations.some((each) => each.kind === kind)) least = less;
    else at += 1;
  }
}

const brief = (value: unknown): string =>
  JSON.stringify(value)
    .replaceAll('"', '')
    .replaceAll(/[,:](?!\d\d[:.])/g, '$& ');

function describe(seen: Seen): string {
  switch (seen.is) {
    case 'change':
      return `rules ${brief(seen.by)}`;
    case 'sent': {
      const { via, agent, user, session, uses, ...rest } = seen.call;
      const tools = uses.map(({ tool, amount }) => `${tool}(${amount})`).join(' ');
      return `sent by ${agent}/${user}/${session} over ${via} ${tools} ${brief(rest).slice(1, -1)}`.trim();
    }
    case 'tool':
      return `the agent gets ${seen.use.tool}`;
    case 'ended':
      return seen.denial ? `denied: ${seen.denial.reason}, wait ${seen.denial.retryAfterMs}` : seen.how;
    case 'approve':
    case 'deny':
      return `${seen.is} ${brief(seen.subject ?? 'a budget')}: ${seen.outcome}`;
    case 'billed':
      return `billed ${brief(seen.usage)}`;
    case 'logged':
      return `logged: ${seen.message}`;
    default:
      return seen.is;
  }
}

/** Formats the timeline with one line per request or event and timestamp. */
function toLines(timeline: Seen[]): string {
  const startOf = (seen?: Seen) =>
    seen && `${String(seen.atMs).padStart(7)} ms  ${'id' in seen ? `request ${seen.id}: ` : ''}`;
  const pieces = timeline.map((seen, at) => {
    const continues = ('id' in seen || seen.is === 'active') && startOf(seen) === startOf(timeline[at - 1]);
    return `${continues ? '; ' : `\n${startOf(seen)}`}${describe(seen)}`;
  });
  return pieces.join('');
}

async function report(seed: number, first: Violation): Promise<string> {
  const scenario = await shrink(await shrink(drawScenario(seed), first.kind), first.kind);
  const played = await run(scenario);
  const { kind, detail } = judge(played).find((each) => each.kind === first.kind) ?? first;
  return [
    `${kind}: ${detail}`,
    `repeat it: SCENARIO=${seed} KIND=${kind} make unit ONLY=test/features`,
    `the smallest part that shows it${scenario.hasControl ? ', under a control plane' : ''}:${toLines(played.timeline)}`,
  ].join('\n');
}

it('the sidecar keeps its guarantees under any combination of features', {
  timeout: TIMEOUT_MS,
}, async () => {
  const tally: Record<string, number[]> = {};
  for (const seed of SEEDS) {
    const played = await run(drawScenario(seed)).catch((cause) => {
      throw new Error(`SCENARIO=${seed} cannot be played`, { cause });
    });
    const violations = judge(played).filter(({ kind }) => kind.startsWith(KIND));
    if (violations[0] && !TALLY) expect.fail(await report(seed, violations[0]));
    for (const kind of new Set(violations.map(({ kind }) => kind)))
      tally[kind] = [...(tally[kind] ?? []), seed];
  }
  const rows = Object.entries(tally).map(
    ([kind, seeds]) => `${kind}: ${seeds.length}, as in ${seeds.slice(0, 4).join(' ')}`,
  );
  expect(rows.length, `in ${SEEDS.length} scenarios:\n${rows.toSorted().join('\n')}\n`).toBe(0);
});

it.skipIf(SCENARIO).each(Object.entries(EXAMPLES))(
  "the recorded usage covers the provider's bill if %s",
  async (_, scenario) => {
    const played = await run(scenario);
    expect(judge(played), toLines(played.timeline)).toEqual([]);
  },
);

it.skipIf(SCENARIO).each(['chat', 'socket'] as const)(
  'at a plan ceiling, a call over %s is held only if the reset is near',
  async (via) => {
    const call = {
      via,
      agent: 'coder',
      user: 'ann',
      session: 's1',
      uses: [],
      timeoutS: 60,
      planResetMs: 30_000,
    };
    const steps = [0, 1_000, 19_000].map((afterMs) => ({ afterMs, do: 'call' as const, call }));
    const played = await run({ policies: { main: { planCeilingPercent: 70 } }, steps });
    expect(played.timeline.filter(({ is }) => is === 'ended')).toMatchObject([
      { how: 'answered' },
      { denial: { reason: 'PLAN_CEILING_REACHED', retryAfterMs: 29_000 } },
      { how: 'answered', atMs: 30_000 },
    ]);
  },
);

it.skipIf(SCENARIO)('scenarios are deterministic', async () => {
  for (let seed = 0; seed < 4; seed += 1) {
    const once = async () => toLines((await run(drawScenario(seed))).timeline);
    expect(await once()).toBe(await once());
  }
});

/** The fields that no scenario has, each with the reason. */
const NOT_DRAWN = {
  status: 'a cluster writes it, and no sidecar reads it',
  metadata: 'it only names a policy',
};

type Schema = { properties?: Record<string, Schema>; items?: Schema };

function fieldsOf({ properties = {}, items }: Schema, path = ''): string[] {
  if (items !== undefined) return fieldsOf(items, path);
  return Object.entries(properties).flatMap(([name, field]) =>
    path + name in NOT_DRAWN ? [] : [path + name, ...fieldsOf(field, `${path}${name}.`)],
  );
}

function pathsIn(value: unknown, path = ''): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => pathsIn(item, path));
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([name, field]) => [
    path + name,
    ...pathsIn(field, `${path}${name}.`),
  ]);
}

it('every policy field is fuzzed or explicitly exempt', () => {
  const documents = Array.from({ length: 1_000 }, (_, seed) => toDocuments(drawScenario(seed).policies));
  const drawn = new Set(pathsIn(documents));
  const fields = Object.values(DESCRIPTIONS).flatMap((description) =>
    fieldsOf(z.toJSONSchema(description, { io: 'input', unrepresentable: 'any' }) as Schema),
  );
  expect(fields).toContain('spec.limits.budget.pace.headStartPercent');
  expect(fields.filter((field) => !drawn.has(field))).toEqual([]);
});

it('the test oracle and the mock provider share no code with the sidecar', () => {
  const importsOf = (file: string) =>
    readFileSync(join(import.meta.dirname, file), 'utf8').match(/(?<=(from|import) ?\(?')[^']+/g) ?? [];
  const files = [
    'judge',
    'denials',
    'ceilings',
    'overruns',
    'recount',
    'story',
    'rules',
    'model',
    'tariff',
    'texts',
  ].map((name) => `./${name}.ts`);
  expect(files).toEqual(expect.arrayContaining(files.flatMap(importsOf)));
});
