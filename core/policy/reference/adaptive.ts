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

While an upstream is slow or fails, the limits of the same policy whose \`match.upstreams\` matches it shrink for that upstream, and they grow
back when it is well. \`rates\` and \`max\` shrink, never below \`minPercent\`; budgets and \`Sessions\` do not. What is written always holds.
In the first policy the database gets between 20 and 200 calls a second. The second enforces 2M tokens a minute, and reports in metrics and the log
how far it would have shrunk. A limit in Shadow denies nothing, whatever \`adaptive.mode\` says.

Latency and errors are both watched, whether they are written or not: \`errors: {objective: 100}\` and \`latency: {objective: 24h}\` switch one off.
A provider's \`Retry-After\` and rate headers count too, unless only one of several API keys is short.
Under a control plane each sidecar shrinks what it sends by what it sees itself, to no less than
\`minPercent\` of what it sent before. More: [Adaptive limits](adaptive.md).
`;
