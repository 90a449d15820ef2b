// The part of the policy reference about what one session may do.

import { API_VERSION } from '../description.ts';

/** As Markdown. */
export const SESSIONS = `## Sessions

\`\`\`yaml
apiVersion: ${API_VERSION}
kind: RateLimitPolicy
metadata: {name: each-run}
spec:
  sessions: {maxSubagentDepth: 2, maxAge: 2h}
  limits:
  - {name: spend, per: [session], unit: USD, budget: {limit: "5.00", period: Total, resetAfterIdle: 24h}}
  - {name: refunds, match: {tools: [refund]}, per: [session], unit: ArgumentSum, argument: amount, budget: {limit: 500, period: Total, resetAfterIdle: 24h}}
  - {name: all-spend, per: [agent], unit: USD, budget: {limit: "100.00", period: Day}}
  - {name: all-refunds, match: {tools: [refund]}, per: [agent], unit: ArgumentSum, argument: amount, budget: {limit: 5k, period: Day}}
\`\`\`

A session is an agent's conversation together with all of its subagents. Here each spends $5.00 and refunds 500 in sum. It may have
subagents, and they may have their own, but no deeper. Two hours after its first call it gets no more.

- Callers name their sessions, and one that names a new session starts at 0: the two limits per agent bound that.
- The session of a caller that names none is its \`flyball run\` or its pod. So \`maxAge\` ends the calls of such a pod until its sidecar restarts.
- Claude Code, Codex and opencode name their subagents. Those of other clients spend from the session, and have no depth.
- A summed argument is a number or a text such as \`"12.50"\`, exact to six decimals and rounded up beyond. A call that was sent counts, also if it fails.

More: [sessions](sessions.md).
`;
