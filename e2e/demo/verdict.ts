// Decides from the provider's own count whether the limit of examples/kubernetes/policy.yaml held.

import { renderColumns } from '../../examples/demo/columns.ts';
import { type Allowed, excessOf } from '../../examples/provider/excess.ts';
import { isSharing, type Observation } from './observation.ts';

/** The limit that the tutorial promises. */
export const ALLOWED: Allowed = { burst: 3, perSecond: 1 };

/** What went wrong; empty if every pod got a part of the limit, and together they never exceeded it. */
export function findFailures({ pods }: Observation): string[] {
  const excess = excessOf(
    pods.flatMap(({ passed }) => passed),
    ALLOWED,
  );
  return [
    ...(excess > 0 ? [`the limit did not hold (calls above it: ${excess})`] : []),
    ...pods
      .filter((pod) => !isSharing(pod))
      .map(({ name, passed }) => (passed.length === 0 ? `no call of ${name} passed` : `${name} got no 429`)),
  ];
}

/** The calls of each pod, what the limit allows, and one denial. */
export function renderObservation({ elapsedMs, pods }: Observation): string {
  const total = {
    name: 'all pods',
    passed: pods.flatMap(({ passed }) => passed),
    denials: pods.flatMap(({ denials }) => denials),
  };
  const rows = [...pods, total].map(({ name, passed, denials }) => [
    name,
    `${passed.length}`,
    `${denials.length}`,
  ]);
  const seconds = Math.ceil(elapsedMs / 1_000);
  const allowed = ALLOWED.burst + ALLOWED.perSecond * seconds;
  return [
    renderColumns([], [['pod', 'reached the provider', 'denied with 429'], ...rows]),
    `The provider counted ${total.passed.length} calls in ${seconds} s. With its burst, the limit allows ${allowed}.`,
    ...total.denials.slice(-1).map((denial) => `A denied call gets this error from its SDK:\n${denial}`),
  ].join('\n\n');
}
