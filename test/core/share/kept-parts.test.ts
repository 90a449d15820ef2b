import { describe, expect, it } from 'vitest';
import { createRequestCost } from '../../../core/cost.ts';
import type { DecideRequest } from '../../../core/decide-request.ts';
import { shardOf } from '../../../core/quota/shard.ts';
import type { KeptPart, ShareHolder } from '../../../core/share/sidecar/share-holder.ts';
import { createDecider } from '../obedient-callers.ts';
import { createCall, createRule } from '../sample-rules.ts';

const RULE = createRule({ shared: true, shape: { capacity: 600, limit: 600, windowMs: 60_000 } });
const REQUEST: DecideRequest = {
  call: createCall(),
  cost: createRequestCost(),
  metering: 'complete',
  maxHoldMs: 0,
  callerHash: () => 1,
};

/** A sidecar that has half of the limit. */
function createSharing() {
  const decider = createDecider([RULE], [], true);
  const shares = decider.sharesOf(shardOf(RULE)) as ShareHolder;
  shares.follow(true, 0);
  decider.decide(REQUEST, 0);
  const [report] = shares.takeReports(0);
  const { bucket = 0, session = 0 } = report ?? {};
  const given = { leasedTotal: 10, part: 0.5, share: 10, elsewhere: 500, isCalm: true, goodMs: 10_000 };
  const rest = { periodEndMs: 0, deniedUnits: 0, denyMs: 0 };
  shares.take({ bucket, session, number: 1, ...given, ...rest }, 0);
  return { decider, shares };
}

/** The same sidecar after a start. */
function startAgain(parts: readonly KeptPart[]) {
  const decider = createDecider([RULE], [], true);
  const shares = decider.sharesOf(shardOf(RULE)) as ShareHolder;
  shares.resume(parts, 0);
  return { decider, shares };
}

describe('a part that was kept', () => {
  it('is written when it has changed much, and is never more than the owner counts', () => {
    const { shares } = createSharing();
    expect(shares.mustKeep).toBe(true);
    const [[, part]] = shares.takeParts() as [KeptPart];
    expect(part).toBeLessThanOrEqual(0.5);
    expect(part).toBeGreaterThan(0.3);
    expect(shares.mustKeep).toBe(false);
  });

  it('is lived on after a start where no owner answers, with nothing saved', () => {
    const { decider } = startAgain(createSharing().shares.takeParts());
    expect(decider.decide(REQUEST, 100).kind).toBe('ask');
    expect(decider.decide(REQUEST, 2_000).kind).toBe('refuse');
    expect(decider.decide(REQUEST, 3_000).kind).toBe('admit');
  });

  it('is worth nothing once an owner was heard: calls ask it', () => {
    const { decider, shares } = startAgain(createSharing().shares.takeParts());
    shares.follow(true, 100);
    expect(decider.decide(REQUEST, 30_000).kind).toBe('ask');
    expect(shares.mustKeep).toBe(true);
    expect(shares.takeParts()).toEqual([]);
  });
});
