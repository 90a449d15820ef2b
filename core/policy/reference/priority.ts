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

A priority belongs to the agents that a policy selects, and counts under every limit that they share with other sidecars, also those of other
policies. It gives nobody more than a limit allows, and changes nothing while there is enough. When there is not, each agent, or each proven user,
that wants more gets it by its weight: Critical 16, High 8, Normal 4, Low 2, Background 1. That is a ratio in the unit of the limit and no strict
order, so nobody starves, and sixteen Background agents together get as much as one Critical agent. A budget is spent by whoever comes first.

Where several policies select an agent, the lowest priority holds; \`Normal\`, and a policy in mode Shadow, say nothing. Under the limits of a
ClusterRateLimitPolicy only a ClusterRateLimitPolicy can raise a priority. More: [priorities](priorities.md).
`;
