// The part of the policy reference about `onLimit: {action: Ask}` and `requireApproval`.

import { API_VERSION } from '../description.ts';

/** As Markdown. */
export const APPROVALS = `## Approvals

\`\`\`yaml
apiVersion: ${API_VERSION}
kind: RateLimitPolicy
metadata: {name: ask-first}
spec:
  limits:
  - {name: day, per: [agent], unit: USD, budget: {limit: "25.00", period: Day}, onLimit: {action: Ask}}
  requireApproval:
  - {tools: [make_payment], when: 'call.args.amount > 100'}
\`\`\`

When an agent has spent its $25.00, its next call waits, and a person is asked. Yes adds an amount to the budget of that agent, for this day only:
the one that the person names, or else a quarter of the limit. No denies its calls until the next day. Each payment above 100, or without an amount,
waits for a yes of its own. The person sees its arguments. That yes lets one call with these arguments pass, once, and it must still fit all limits.
A yes can replace a mistaken no.

The terminal of \`run\` or \`serve\` names each request, \`flyball approvals\` lists them, and \`flyball approve ID\` or \`flyball deny ID\` answers. There that takes a
code which only the terminal shows. On a cluster it takes \`kubectl flyball\` or a signed webhook.

A call is held for minutes where its client waits so long, 20 s where that is not known, and is then told to try again. Silence is never a yes. The request stays open for
24 hours, that of a budget no longer than its period, and an answer holds for the repeat of a call that has given up. In mode Shadow nobody is asked.
More: [approvals](approvals.md).
`;
