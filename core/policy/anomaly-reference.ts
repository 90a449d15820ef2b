// The part of the policy reference about `anomaly`.

import { API_VERSION } from './description.ts';

/** As Markdown. */
export const RUNAWAYS = `## Runaways

\`\`\`yaml
apiVersion: ${API_VERSION}
kind: RateLimitPolicy
metadata: {name: no-loops}
spec:
  anomaly: {action: Quarantine}
  limits:
  - {name: session, per: [session], unit: USD, budget: {limit: "20.00", period: Total}}
\`\`\`

An agent runs away when its calls bring nothing new, when it goes on calling a provider that refuses, or when its subagents begin ever more
agents. \`Alert\` changes no call: it tells people, and counts what \`Throttle\` would have done. Look at that first. \`Throttle\` also tells the
agent, and slows it down. \`Quarantine\` also stops one that goes on, for ten minutes or until \`flyball resume\`. Where several policies select an
agent the strongest action holds; in mode Shadow each is \`Alert\`. A loop that learns something new with each call looks like work: only a
budget ends it.
`;
