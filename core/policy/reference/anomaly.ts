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

An agent counts as a runaway in each of these cases:

- 8 model calls in a row bring only results that it has already seen.
- It repeats a call that its provider has rejected 10 times within a minute.
- Within ten minutes its subagents start 8 agents, or it and its subagents together start 40.
- It retries a denied call before the wait is over.

| action | what happens |
|---|---|
| \`Alert\` | No call is affected. People get a notice, and \`flyball_runaway_calls_total\` counts what \`Throttle\` would have done. Start with this action. |
| \`Throttle\` | The agent is notified. Each such call is held for up to a minute, until a call brings a new result. Calls that the provider keeps rejecting are not sent to it for a while. Early retries are held, and from the fifth on denied for two minutes. |
| \`Quarantine\` | As \`Throttle\`. In addition, a conversation is stopped at its 16th call without a new result, and surplus subagents are stopped at once. The stop lasts ten minutes, unless \`flyball resume\` lifts it earlier. The agent's other conversations continue. |

With each action, people also get a notice when many callers together use one tool or model far more than usual.

A policy needs no field other than \`anomaly\`. If several policies select an agent, the strongest action applies. So
\`None\` does not exempt an agent: exclude it with the selector instead. In mode Shadow, \`Throttle\` and \`Quarantine\`
act as \`Alert\`. A loop that gets a new result with each call looks like normal work, and only a budget ends it. For
the rules, their messages and their limitations see [runaways](runaways.md).
`;
