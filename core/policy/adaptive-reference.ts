// The part of the policy reference about `adaptive`.

import { API_VERSION } from './description.ts';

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

While a target is slow or fails, the limits of the same policy whose \`match.upstreams\` names it shrink within seconds, and they grow back when
it is well. \`rates\` and \`max\` shrink, never below \`minPercent\` and never above what is written; budgets do not. In the first policy the database gets
between 20 and 200 calls a second. The second only reports what its limit would have been.
`;
