// The limits that all sidecars of the demo share. Each is a separate policy, so each can have a different owner.

export type Limit = {
  /** The name of the limit's policy. */
  readonly policy: string;
  /** Kind of call, as in `match.kinds`. */
  readonly kind: 'LLM' | 'Tool';
  /** The request path of the limit's calls, both at a sidecar (after the agent name) and at the provider. */
  readonly path: string;
  readonly providerPath: string;
  /** The refill rate in calls per second, and also the burst. */
  readonly perSecond: number;
};

export const MODELS: Limit = {
  policy: 'models',
  kind: 'LLM',
  path: '/openai/v1/chat/completions',
  providerPath: '/v1/chat/completions',
  perSecond: 12,
};

export const TOOLS: Limit = {
  policy: 'tools',
  kind: 'Tool',
  path: '/upstream/web/search',
  providerPath: '/tools/search',
  perSecond: 8,
};

/** The policies for these limits, in YAML. */
export function toPolicies(limits: readonly Limit[]): string {
  return limits
    .map(
      ({ policy, kind, perSecond }) => `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: ${policy}}
spec:
  limits:
  - name: calls
    match: {kinds: [${kind}]}
    unit: Requests
    rates: [{limit: ${perSecond}, window: 1s}]
`,
    )
    .join('---\n');
}
