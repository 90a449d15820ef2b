// Fits a denial into a size limit, however long the names in policies are. It shrinks the denial itself instead of
// truncating the rendered text, so that all parts of a response stay consistent.

import type { Denial, PolicyName, Violation } from './denial.ts';

/** How much of a denial is shown. */
type DenialShape = {
  readonly violations: number;
  readonly nameLength: number;
  /** If set, the detail is cut to this length, and the lead and the remedy are omitted. */
  readonly detailLength?: number;
};

/** Maximum number of violations listed in any rendering of a denial. */
export const MAX_VIOLATIONS = 8;

/** Maximum length of a denial's `detail`, and of its `remedy`. A longer one is truncated. */
export const MAX_DETAIL_LENGTH = 200;

/** Ordered from most to least detailed: violations are dropped first, then names and texts are shortened. */
const SHAPES: readonly [DenialShape, ...DenialShape[]] = [
  { violations: MAX_VIOLATIONS, nameLength: 253 },
  { violations: 4, nameLength: 253 },
  { violations: 2, nameLength: 253 },
  { violations: 1, nameLength: 253 },
  { violations: 1, nameLength: 63 },
  { violations: 1, nameLength: 32 },
  { violations: 1, nameLength: 12 },
  { violations: 1, nameLength: 12, detailLength: 160 },
];

/**
 * Renders the denial with `make`, including as much detail as `fits` allows. If even the smallest version does not fit,
 * it is returned anyway, so `make` must bound the text that it adds.
 *
 * Names and the detail are passed to `make` as printable ASCII. A policy's own message is passed unchanged.
 */
export function fitDenial<T>(denial: Denial, make: (fitted: Denial) => T, fits: (made: T) => boolean): T {
  let made = make(shapeDenial(denial, SHAPES[0]));
  for (const shape of SHAPES.slice(1)) {
    if (fits(made)) return made;
    made = make(shapeDenial(denial, shape));
  }
  return made;
}

function shapeDenial(denial: Denial, shape: DenialShape): Denial {
  const { policy } = denial;
  return {
    ...denial,
    ...(policy === undefined ? {} : { policy: shapePolicy(policy, shape.nameLength) }),
    detail: toPlain(denial.detail, shape.detailLength ?? MAX_DETAIL_LENGTH),
    lead: shape.detailLength ? undefined : denial.lead,
    remedy: shape.detailLength ? undefined : denial.remedy && toPlain(denial.remedy, MAX_DETAIL_LENGTH),
    violations: denial.violations
      .slice(0, shape.violations)
      .map((violation) => shapeViolation(violation, shape.nameLength)),
  };
}

function shapeViolation(violation: Violation, nameLength: number): Violation {
  return {
    ...violation,
    policy: shapePolicy(violation.policy, nameLength),
    limit: toPlain(violation.limit, nameLength),
  };
}

function shapePolicy({ namespace, name, revision }: PolicyName, nameLength: number): PolicyName {
  return {
    namespace: namespace === undefined ? undefined : toPlain(namespace, nameLength),
    name: toPlain(name, nameLength),
    revision,
  };
}

/**
 * Converts a string to printable ASCII of at most `maxLength` characters. Other characters become `?`, and a truncated
 * string ends in `~`.
 */
function toPlain(text: string, maxLength: number): string {
  const cut = text.length > maxLength ? `${text.slice(0, maxLength - 1)}~` : text;
  return cut.replace(/[^\x20-\x7e]/g, '?');
}
