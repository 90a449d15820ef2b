// Checks the relations between constants that the comments in safety.ts rely on.

import { expect, it } from 'vitest';
import {
  atOwnerMs,
  BUDGET_MARGIN_MS,
  DISCONNECTED_AFTER,
  DISCONNECTION_STEP_MS,
  DISCONNECTION_SWEEP_MS,
  LEASED_FRACTION,
  MIN_VALIDITY_MS,
  SLACK,
} from '../../../../core/lease/protocol/safety.ts';
import { toSharedLimit } from '../../../../core/lease/protocol/shared-limit.ts';
import { createBudget } from '../figures.ts';

it('an owner detects a disconnection before its shortest-lived reply expires, despite clock drift', () => {
  const noticedMs = DISCONNECTED_AFTER * MIN_VALIDITY_MS + DISCONNECTION_SWEEP_MS + DISCONNECTION_STEP_MS;
  expect(atOwnerMs(noticedMs)).toBeLessThanOrEqual(MIN_VALIDITY_MS);
});

it('for a budget, an owner times out a disconnected sidecar before its last reply expires, despite clock drift', () => {
  const { validityMs, isSlow } = toSharedLimit(createBudget(100));
  expect(isSlow).toBe(true);
  expect(atOwnerMs(DISCONNECTED_AFTER * validityMs + BUDGET_MARGIN_MS)).toBeLessThanOrEqual(validityMs);
});

it('the sum of all shares and their slack fits within the burst', () => {
  expect(SLACK * LEASED_FRACTION).toBeLessThanOrEqual(1);
});
