// The part of the policy reference about `adaptive`.

import { API_VERSION } from '../description.ts';

/** As Markdown. */
export const ADAPTIVE_LIMITS = `## Adaptive limits

\`\`\`yaml
apiVersion: ${API_VERSION}
kind: RateLimitPolicy
metadata: {name: spare-the-database}
spec:
  limits:
  - {name: queries, match: {upstreams: [billing-db]}, unit: Requests, rates: [{limit: 200, window: 1s}]}
  adaptive:
    targets: [{upstreams: [billing-db], latency: {percentile: 95, objective: 800ms}}]
    minPercent: 10
---
apiVersion: ${API_VERSION}
kind: RateLimitPolicy
metadata: {name: watch-the-provider}
spec:
  limits:
  - {name: tokens, match: {upstreams: [openai]}, unit: TotalTokens, rates: [{limit: 2M, window: 1m}]}
  adaptive:
    targets: [{upstreams: [openai]}]
    mode: Shadow
\`\`\`

While an upstream is slow or failing, the policy's limits whose \`match.upstreams\` matches it shrink for that
upstream. They grow back when it recovers. \`rates\` and \`max\` shrink, but never below \`minPercent\`; budgets and
\`Sessions\` do not shrink. The limit as written is always the upper bound.

With the first policy, the database gets between 20 and 200 calls a second. The second enforces 2M tokens a minute,
and reports in metrics and the log how far the limit would have shrunk. A limit in mode Shadow denies nothing,
regardless of \`adaptive.mode\`.

- Latency and errors are both watched, even without an objective in the policy. To switch one off, write
  \`errors: {objective: 100}\` or \`latency: {objective: 24h}\`.
- A provider's \`Retry-After\` and rate limit headers count too, unless only one of several API keys is running out.
- With a control plane, each sidecar reduces its own traffic, based on its own observations. It keeps at least
  \`minPercent\` of what it sent before.

More: [Adaptive limits](adaptive.md).
`;
