// The part of the policy reference about `onLimit: {action: Ask}` and `requireApproval`.

import { API_VERSION } from './description.ts';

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

When an agent has spent its $25.00, its next call waits, and a person is asked. Yes adds an amount to the budget of that agent, for this day only, and
the run goes on. No denies its calls until the next day. Each payment above 100, or without an amount, waits for a yes of its own. That yes is for one
call with these arguments, which must still fit all limits.

A call waits as long as its client can, and is then denied and told how to go on. Silence is never a yes. The request stays open for 24 hours, and
its answer holds for a repeat of the call. In mode Shadow nobody is asked. More: [approvals](approvals.md).
`;
