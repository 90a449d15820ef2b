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

When an agent has spent its $25.00, its next call is held and a person is asked. An approval adds an amount to that
agent's budget, for this day only. The person chooses the amount; the default is a quarter of the limit. If the
person denies the request, the agent's calls are denied until the next day.

Each payment above 100, or without an amount, waits for its own approval. The person sees the arguments. The
approval lets one call with these arguments pass, and that call must still fit all limits. A request that was denied
by mistake can still be approved.

The terminal of \`run\` or \`serve\` prints each request, and \`flyball approvals\` lists them. Answer with
\`flyball approve ID\` or \`flyball deny ID\`; this needs a code that only that terminal shows. On a cluster, answer with
\`kubectl flyball\` or a signed webhook.

A call is held for minutes if its client waits that long, or for 20 s if the client's timeout is unknown. The client
is then asked to retry. An unanswered request never counts as approved. A request stays open for 24 hours, and a
budget's request no longer than the period. If the client has given up, the answer applies to its retry. In mode
Shadow no approval is requested. More: [approvals](approvals.md).
`;
