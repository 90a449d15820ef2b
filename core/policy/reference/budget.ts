// The part of the policy reference about long periods, `cheaperModels` and `budget.pace`.

import { API_VERSION } from '../description.ts';

/** As Markdown. */
export const LASTING_BUDGETS = `## Quarters and years

\`\`\`yaml
apiVersion: ${API_VERSION}
kind: RateLimitPolicy
metadata: {name: finance}
spec:
  limits:
  - {name: quarter, per: [agent], unit: USD, budget: {limit: "2500.00", period: Quarter, timeZone: America/New_York}}
  - {name: year, unit: USD, budget: {limit: "40000.00", period: Year, timeZone: America/New_York, pace: {headStartPercent: 10}}}
\`\`\`

Each agent may spend $2,500 from 1 January to 31 March, and again from 1 April, 1 July and 1 October. All agents together may spend $40,000 from
1 January to 31 December. Each period begins at midnight in \`timeZone\`.

- These are calendar periods: a leap year has the same budget for one more day. Fiscal years that begin in another
  month are not supported.
- A budget that is added in the middle of a period has its whole \`limit\` for the rest of that period.
- Upgrade the CRDs, the control plane and every sidecar first. An older version rejects the policy ([compatibility](compatibility.md)).

## Budgets that last

\`\`\`yaml
apiVersion: ${API_VERSION}
kind: RateLimitPolicy
metadata: {name: make-it-last}
spec:
  limits:
  - name: day
    per: [agent]
    unit: USD
    budget: {limit: "25.00", period: Day}
    cheaperModels:
    - {fromSpentPercent: 70, replace: "claude-opus-*", with: claude-sonnet-4-5}
    - {fromSpentPercent: 90, replace: "claude-*", with: claude-haiku-4-5}
  - {name: month, unit: USD, budget: {limit: "3000.00", period: Month, pace: {headStartPercent: 10}}}
\`\`\`

Once an agent has spent $17.50 of its daily budget, its calls for Opus go to Sonnet. From $22.50 on, all its calls
for Claude models go to Haiku. At $25.00 calls are denied, as without \`cheaperModels\`. On the next day, each call
gets the requested model again.

- The entries come from the budgets that match the call with its requested model. Among those that apply, the
  highest \`fromSpentPercent\` wins. \`match.models\`, \`per: [model]\`, prices and records then use the new model.
- If the budget would deny a call, the call gets the model of the lowest entry that fits, however much is spent.
- An entry is skipped if its model is forbidden, or is known not to support the call. If the model was changed, the
  response names the new one in \`flyball-model\`.

All agents together may spend 10 % of the monthly budget at the start of the month, and 60 % by its middle. A call
beyond that is held, or denied with the time to retry. Money that was not spent earlier in the month can be spent
later. Percentages (\`warnAt\`, \`fromSpentPercent\`) refer to the whole budget. Waiting for the pace does not count as
an exhausted budget, so no approval is requested. More: [budgets](budgets.md).
`;
