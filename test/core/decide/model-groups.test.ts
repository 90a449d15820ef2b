import { expect, it } from 'vitest';
import type { ModelUsage } from '../../../core/call/other-models.ts';
import { UNIT_INDEX } from '../../../core/call/unit.ts';
import { actualOfGroup } from '../../../core/decide/model-groups.ts';
import { timedActualOf } from '../../../core/decide/settlement.ts';

const tokens = { input: 1, cacheReads: 0, output: 1 };
const usageOf = (model: string): ModelUsage => ({
  requested: model,
  served: model,
  isBeside: false,
  tokens,
  usage: { inputTokens: 1, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 1 },
  spendMicros: 1,
});

it.each([
  ['requested', ['own', 'other'], 700],
  ['helper', ['own', 'other'], 700],
  ['requested', ['other'], 700],
  ['fallback', ['other'], 0],
] as const)(
  'the bucket of a %s model, when the models %j ran, is charged %i ms of compute time',
  (role, ran, ms) => {
    const group = { buckets: [], models: [{ model: 'own', role }], globs: undefined };
    const whole = timedActualOf({ kind: 'used', tokens, spendMicros: 2 }, 700);
    expect(actualOfGroup(group, whole, ran.map(usageOf))?.[UNIT_INDEX.ComputeSeconds]).toBe(ms);
  },
);
