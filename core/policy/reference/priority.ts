// The part of the policy reference about `priority`.

import { API_VERSION } from '../description.ts';

/** As Markdown. */
export const PRIORITIES = `## Priorities

\`\`\`yaml
apiVersion: ${API_VERSION}
kind: RateLimitPolicy
metadata: {name: fraud-first}
spec:
  selector: {matchLabels: {app: fraud-detection}}
  priority: Critical
---
apiVersion: ${API_VERSION}
kind: RateLimitPolicy
metadata: {name: memes-last}
spec:
  selector: {matchLabels: {app: meme-generator}}
  priority: Background
\`\`\`

A priority belongs to the agents that a policy selects. It applies under every limit that they share with other
sidecars, including limits of other policies. It never raises a limit, and has no effect while the limit has enough
for all.

When demand exceeds the limit, agents and verified users that want more are served by weight: Critical 16, High 8,
Normal 4, Low 2, Background 1. Weights are a ratio in the unit of the limit, not a strict order, so no agent
starves. Sixteen Background agents together get as much as one Critical agent. Budgets are first come, first served.

If several policies select an agent, the lowest priority applies. \`Normal\`, and policies in mode Shadow, are ignored
for this. Under the limits of a ClusterRateLimitPolicy, only a ClusterRateLimitPolicy can raise a priority. More:
[priorities](priorities.md).
`;
