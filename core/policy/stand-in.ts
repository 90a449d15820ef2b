// The policy that takes the place of one that cannot be read. It selects the same agents and denies their calls, because
// the unread policy might have denied any of them.

import { listOf, mapOf } from '../common/plain-value.ts';
import { parsePolicy } from './parse.ts';
import type { Policy } from './policy.ts';

type Fields = Readonly<Record<string, unknown>>;

/** The name of a stand-in's only limit. Denials show it, so it says what to do. */
export type StandInRemedy = 'upgrade-the-sidecar' | 'fix-this-invalid-policy';

/** Returns the JSON of the stand-in for a policy document. */
export function toStandIn({ apiVersion, kind, metadata, spec }: Fields, remedy: StandInRemedy): string {
  const { selector, namespaceSelector } = mapOf(spec);
  // The limit is keyed by session so that it needs no owner. This also makes it apply to calls made on behalf of a
  // selected agent.
  const limit = { name: remedy, per: ['session'], unit: 'Requests', rates: [{ limit: 0, window: '1s' }] };
  return JSON.stringify({
    apiVersion,
    kind,
    metadata,
    spec: { selector, namespaceSelector, limits: [limit] },
  });
}

/**
 * Returns a valid stand-in for a document that cannot be read. If its selectors are unreadable too, the stand-in selects
 * all agents in its scope. Returns undefined if the document enforces nothing, or is no policy.
 */
export function readStandIn(
  given: unknown,
  remedy: StandInRemedy,
): { readonly policy: Policy; readonly text: string } | undefined {
  const document = mapOf(given);
  const spec = mapOf(document.spec);
  if (spec.mode === 'Shadow' && !enforcesLimit(spec)) return undefined;
  for (const text of [document, { ...document, spec: {} }].map((each) => toStandIn(each, remedy))) {
    const parsed = parsePolicy(JSON.parse(text), 'stored');
    if (parsed.kind === 'valid') return { policy: parsed.policy, text };
  }
  return undefined;
}

/** Whether any limit in a policy's spec is not in Shadow mode. */
export function enforcesLimit(spec: Fields): boolean {
  return listOf(spec.limits)
    .map(mapOf)
    .some(({ mode = spec.mode }) => mode !== 'Shadow');
}
