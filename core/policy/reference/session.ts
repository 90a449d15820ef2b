// The part of the policy reference about the bounds of a session.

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

A session is an agent's conversation together with all of its subagents. Here each session may spend $5.00 and
refund 500 in total. It may have subagents, and they may have their own, but no deeper. Two hours after its first
call, its calls are denied.

- Callers name their own sessions, and a new session starts at 0. The two limits per agent bound the total.
- If a caller names no session, its \`flyball run\` or its pod is the session. So \`maxAge\` denies the calls of such a
  pod until its sidecar restarts.
- Claude Code, Codex and opencode identify their subagents. Subagents of other clients are charged to the session,
  and have no depth.
- A summed argument is a number or a string such as \`"12.50"\`. It is exact to six decimals, and rounded up beyond
  that. A call that was sent counts, even if it fails.

More: [sessions](sessions.md).
`;
