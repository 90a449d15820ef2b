// The part of the policy reference about `anomaly`.

import { API_VERSION } from '../description.ts';

/** As Markdown. */
export const RUNAWAYS = `## Runaways

\`\`\`yaml
apiVersion: ${API_VERSION}
kind: RateLimitPolicy
metadata: {name: no-loops}
spec:
  anomaly: {action: Alert}
\`\`\`

An agent runs away when 8 model calls in a row bring only results that it knows, when it repeats a call that its provider has refused 10 times
within a minute, or when its subagents begin 8 agents in ten minutes (40, whoever begins them). So does one that repeats a denied call
before its wait is over.

| action | what happens |
|---|---|
| \`Alert\` | No call changes. People get a line, and \`flyball_runaway_calls_total\` counts what \`Throttle\` would have done. Look at that first. |
| \`Throttle\` | The agent is told, and each such call is held for up to a minute, until one brings news. A provider that refuses is not asked for a while. Early repeats are held, and from the fifth denied for two minutes. |
| \`Quarantine\` | As \`Throttle\`; a conversation is stopped at its 16th call without news, and surplus subagents at once. That lasts ten minutes, unless \`flyball resume\` lifts it before. Other conversations of the agent go on. |

Under each, people also get a line when many callers together use one tool or model far more than is usual.

A policy needs no other field. Where several select an agent the strongest action holds, so \`None\` exempts nobody: leave an agent out by the
selector. In mode Shadow \`Throttle\` and \`Quarantine\` are \`Alert\`. A loop that learns something new with each call looks like work: only a
budget ends it. Rules, sentences and limits: [runaways](runaways.md).
`;
