// Lists the names of models, upstreams, agents and labels that a policy relies on, wherever they are written.

import { UNKNOWN } from '../call/call.ts';
import type { Limit, Policy } from '../policy/policy.ts';
import { textsIn } from '../policy/when/when.ts';
import { parseKeyGlobs } from '../stops/key-globs.ts';

/** A name or glob in a policy, with the path of its field. */
export type WrittenName = { readonly path: string; readonly glob: string } & (
  | { readonly kind: 'model' | 'upstream' | 'agent' | 'label' }
  | { readonly kind: 'label-value'; readonly label: string }
);

const LABEL = 'label:';

/** The names in policy order, excluding `unknown`, which represents a missing value. */
export function writtenNames(policy: Policy): WrittenName[] {
  const { limits, stops, restrictedCalls, requireApproval = [], customParts = [] } = policy;
  const names = [
    ...limits.flatMap((limit, at) => namesInLimit(limit, `spec.limits[${at}]`)),
    ...stops.flatMap(({ target: { agent, key = '' } }, at) => [
      ...namesOfPart('agent', agent, `spec.stops[${at}].agent`),
      ...(parseKeyGlobs(key) ?? []).flatMap(([part, glob]) => namesOfPart(part, glob, `spec.stops[${at}]`)),
    ]),
    ...restrictedCalls.flatMap(({ when }, at) => namesInExpression(when, `spec.restrictedCalls[${at}].when`)),
    ...requireApproval.flatMap(({ when }, at) => namesInExpression(when, `spec.requireApproval[${at}].when`)),
  ];
  const inExpressions = customParts
    .flatMap((part) => namesOfPart(part, undefined, 'an expression'))
    .filter(({ glob }) => !names.some((name) => name.kind === 'label' && name.glob === glob));
  return [...names, ...inExpressions].filter(({ glob }) => glob !== UNKNOWN);
}

function namesInLimit(
  { match, per, overrides = [], cheaperModels = [] }: Limit,
  path: string,
): WrittenName[] {
  const { models = [], upstreams = [], agents = [], keys = {}, when } = match;
  return [
    ...models.flatMap((glob) => namesOfPart('model', glob, `${path}.match.models`)),
    ...upstreams.map((glob) => ({ kind: 'upstream', glob, path: `${path}.match.upstreams` }) as const),
    ...agents.flatMap((glob) => namesOfPart('agent', glob, `${path}.match.agents`)),
    ...Object.entries(keys).flatMap(([part, globs]) =>
      globs.flatMap((glob) => namesOfPart(part, glob, `${path}.match.keys`)),
    ),
    ...namesInExpression(when, `${path}.match.when`),
    ...per.flatMap((part) => namesOfPart(part, undefined, `${path}.per`)),
    ...overrides
      .flatMap(({ key }, at) =>
        Object.entries(key).flatMap(([part, glob]) =>
          namesOfPart(part, glob, `${path}.overrides[${at}].key`),
        ),
      )
      // Skip labels, which `per` already lists.
      .filter(({ kind }) => kind !== 'label'),
    ...cheaperModels.flatMap((entry, at) =>
      (['replace', 'with'] as const).flatMap((field) =>
        namesOfPart('model', entry[field], `${path}.cheaperModels[${at}].${field}`),
      ),
    ),
  ];
}

/**
 * Returns the names that a key part and its glob refer to. Parts such as users and tags are skipped, because they can
 * have any value.
 */
function namesOfPart(part: string, glob: string | undefined, path: string): WrittenName[] {
  if (part === 'model' || part === 'agent') return glob === undefined ? [] : [{ kind: part, path, glob }];
  if (!part.startsWith(LABEL)) return [];
  const label = part.slice(LABEL.length);
  const key = { kind: 'label', path, glob: label } as const;
  return glob === undefined ? [key] : [key, { kind: 'label-value', label, path, glob }];
}

/** A string in a substring comparison such as `startsWith` may match anywhere in a name. */
function namesInExpression(source: string | undefined, path: string): WrittenName[] {
  // Avoids parsing most expressions a second time.
  if (source === undefined || !/model|agent/.test(source)) return [];
  return (textsIn(source) ?? [])
    .filter(({ text }) => text !== '')
    .flatMap(({ text, attribute = '', isWhole }) =>
      namesOfPart(attribute, isWhole ? text : `*${text}*`, path),
    );
}
