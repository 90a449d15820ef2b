// The files that the commands read. Each is written into a home folder, at a scale of 1 or 10.

import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { UNKNOWN } from '../../core/call/call.ts';
import { DAY_MS, HOUR_MS } from '../../core/common/time-units.ts';
import { type HourSum, NO_AMOUNTS, NO_CAUSE, NO_LOCAL_NAMES } from '../../core/history/hour-sum.ts';
import { HISTORY_FILE, openHistory } from '../../lib/history/sqlite-history.ts';
import { generate, scatter } from '../interfaces/texts.ts';

/** The size of each input at a scale of 1. */
export const USERS = 30;
export const LOGGED_CALLS = 20_000;
export const POLICIES = 50;
export const DEPLOYMENTS = 50;

export const HISTORY_DAYS = 90;
const WORKING_HOURS = 8;
const MODELS = { anthropic: 'claude-sonnet-4-6', openai: 'gpt-5' };
/** The rows of one user in the export, which has one for each day and model. */
export const CHARGES_PER_USER = HISTORY_DAYS * Object.keys(MODELS).length;

const todayMs = Date.now() - (Date.now() % DAY_MS);

function toPolicy(name: string, spec: string): string {
  return `apiVersion: flyball.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: ${name}}\nspec:\n${spec}`;
}

/** A budget for all, and a budget and a rate for each user. The users of the log exhaust their budgets in the evening. */
export const USER_POLICY = toPolicy(
  'users',
  `  limits:
    - {name: day, unit: USD, budget: {limit: "900000", period: Day}}
    - {name: user-day, per: [user], unit: USD, budget: {limit: "12", period: Day}}
    - {name: user-rate, per: [user], unit: Requests, rates: [{limit: 100k, window: 1m}]}
`,
);

/** The lines of docs/reference/decision-log.md, without the fields that differ between calls. */
const DECISION = JSON.parse(`{
  "revision": 1, "outcome": "allow", "class": "", "reason": "", "policy": "", "tenant": "default",
  "userVerified": true, "pod": "vm:pid-1", "kind": "LLM", "upstream": "openai", "model": "gpt-5", "tool": "unknown",
  "waitMs": 0, "heldMs": 0, "askedMs": 0, "outputCap": 0,
  "limits": [{"revision": 1, "namespace": "default", "policy": "team", "limit": "calls", "unit": "Requests",
    "per": "agent", "quota": 9000, "windowSeconds": 60, "period": "", "remaining": 8000, "requested": 1}]
}`);
const SETTLEMENT = JSON.parse(`{
  "outcome": "ok", "status": 200, "reason": "", "cacheReadTokens": 0, "cacheWriteTokens": 0,
  "outputTokens": 600, "estimated": false, "cut": false, "durationMs": 200, "origin": "upstream"
}`);

export function toDecisionId(call: number): string {
  return `01MASJDKQXPNC96JYJ${String(call).padStart(8, '0')}`;
}

function toLogLines(call: number, scale: number): string {
  const partOfDay = call / (LOGGED_CALLS * scale);
  const [id, ts] = [toDecisionId(call), Math.round(todayMs - DAY_MS + partOfDay * DAY_MS)];
  const number = Math.floor(scatter(call) * USERS * scale);
  const [agent, user] = [`agent-${number % 6}`, `user-${number}`];
  const session = `${user}-${Math.floor(partOfDay * 12)}`;
  const inputTokens = 1_000 + Math.floor(scatter(call / 3) * 20_000);
  const costMicros = 6_000 + Math.round(inputTokens * 1.25);
  // As in a real log, each line starts with these three fields.
  const lines = [
    { event: 'decision', id, ts, ...DECISION, agent, user, session },
    { event: 'settle', id, ts: ts + 200, ...SETTLEMENT, inputTokens, costMicros },
  ];
  return lines.map((line) => `${JSON.stringify(line)}\n`).join('');
}

/** Writes yesterday's decision log `log.jsonl`, and `USER_POLICY` as `policy.yaml`. */
export function writeLog(home: string, scale: number): void {
  const batch = 1_000;
  for (let first = 0; first < LOGGED_CALLS * scale; first += batch)
    appendFileSync(join(home, 'log.jsonl'), generate(batch, (at) => toLogLines(first + at, scale)).join(''));
  writeFileSync(join(home, 'policy.yaml'), USER_POLICY);
}

function toHourSums(hourMs: number, user: number): HourSum[] {
  return Object.entries(MODELS).map(([upstream, model]) => ({
    ...NO_AMOUNTS,
    ...NO_CAUSE,
    ...NO_LOCAL_NAMES,
    hourMs,
    namespace: 'default',
    agent: `agent-${user % 12}`,
    user: `user-${user}`,
    session: `user-${user}-${Math.floor(hourMs / (2 * HOUR_MS))}`,
    tool: UNKNOWN,
    upstream,
    model,
    labels: '',
    claims: '',
    tags: '',
    calls: 40,
    inputTokens: 400_000 + user,
    outputTokens: 24_000,
    spendMicros: 900_000 + user,
    firstMs: hourMs,
    lastMs: hourMs + HOUR_MS / 2,
  }));
}

/** Writes a usage history into the folder `state`. Until yesterday, each user called two models for eight hours a day. */
export async function writeHistory(home: string, scale: number): Promise<void> {
  const history = openHistory(join(home, 'state', HISTORY_FILE));
  const sums = generate(HISTORY_DAYS * WORKING_HOURS, (at) => {
    const dayMs = todayMs - (HISTORY_DAYS - Math.floor(at / WORKING_HOURS)) * DAY_MS;
    const hourMs = dayMs + (9 + (at % WORKING_HOURS)) * HOUR_MS;
    return generate(USERS * scale, (user) => toHourSums(hourMs, user));
  });
  await history.add(sums.flat(2)).finally(() => history.close());
}

/** Writes a policy file for each team into the folder `policies`. */
export function writePolicies(home: string, scale: number): void {
  mkdirSync(join(home, 'policies'));
  for (let team = 0; team < POLICIES * scale; team++) {
    const match = `match: {agents: ["team-${team}-*"]}`;
    const spec = `  limits:
    - {name: day, ${match}, unit: USD, budget: {limit: "50", period: Day}}
    - {name: rate, ${match}, per: [user], unit: Requests, rates: [{limit: 600, window: 1m}]}
  restrictedCalls:
    - {tools: ["service${team}_*"], when: 'call.args.amount > 100'}
`;
    writeFileSync(join(home, `policies/${team}.yaml`), toPolicy(`team-${team}`, spec));
  }
}

/** Writes `deployments.yaml`. */
export function writeDeployments(home: string, scale: number): void {
  const variables = generate(20, (at) => `            - name: SETTING_${at}\n              value: "${at}"\n`);
  const toDeployment = (at: number): string => `apiVersion: apps/v1
kind: Deployment
metadata:
  name: agent-${at}
spec:
  selector:
    matchLabels: {app: agent-${at}}
  template:
    metadata:
      labels: {app: agent-${at}}
    spec:
      containers:
        - name: agent
          image: agent:1
          env:
${variables.join('')}`;
  writeFileSync(join(home, 'deployments.yaml'), generate(DEPLOYMENTS * scale, toDeployment).join('---\n'));
}
