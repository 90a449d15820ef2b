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

- These are calendar periods: a leap year has the same budget for one more day. A fiscal year that begins in another month cannot be written.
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

Once an agent has spent $17.50 of its day, Sonnet answers its calls for Opus. From $22.50 on Haiku answers all its calls for Claude models. At $25.00
calls are denied, as without \`cheaperModels\`. The next day each call has the model that it asks for again.

- Entries come from the budgets that the call has with the model that it asks for; of all that apply, the highest \`fromSpentPercent\` is used. From
  then on the call is one of the new model, for \`match.models\`, \`per: [model]\`, prices and records.
- A call that the budget would deny gets the model of its lowest entry that fits, whatever is spent.
- An entry is passed over where its model is forbidden, or is known not to take the call. The answer names a changed model in \`flyball-model\`.

All agents together may have spent 10 % of the month's budget at its start, and 60 % when half of the month is over. A call beyond that waits, or is
told when to come back. What was not spent earlier in the month can be spent later. Percentages (\`warnAt\`, \`fromSpentPercent\`) are of the whole budget, and a
wait for the pace is no budget that is used up: nobody is asked. More: [budgets](budgets.md).
`;
