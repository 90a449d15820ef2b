// The part of the policy reference about `priority`.

import { API_VERSION } from './description.ts';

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

A priority belongs to the agents that a policy selects, and counts under every limit that they meet, also those of other policies. It gives
nobody more than a limit allows, and changes nothing while there is enough. When there is not, those who want more get it in the ratio
Critical 16, High 8, Normal 4, Low 2, Background 1, so nobody starves. Where several policies select an agent, the lowest priority holds;
\`Normal\`, and a policy in mode Shadow, say nothing.
`;
