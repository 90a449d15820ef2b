// The denied and held calls that runs have saved, by agent.

import { statSync } from 'node:fs';
import { policyLabel } from '../../core/denial/denial.ts';
import type { AgentActivity, LimitedDecision } from '../../core/page/agent-activity.ts';
import { isTime, toNameKey } from '../../core/page/viewer-context.ts';
import { MAX_DECISIONS } from '../../lib/wire/activity-message.ts';
import { readLogLines } from '../../sidecar/observe/records/log-file.ts';
import { type DecisionLine, isDenialLine, type LogLine } from '../../sidecar/observe/records/log-line.ts';
import { subjectOf, toCauseFacts } from '../explain/logged-cause.ts';
import { savedDecisionFiles } from '../machine/saved-decisions.ts';

/** Caches the parsed files until they change. File sizes are bounded, so memory use is too. */
export class SavedDenials {
  readonly #findFolders: () => readonly string[];
  #read: { readonly version: string; readonly agents: readonly AgentActivity[] } | undefined;

  constructor(findFolders: () => readonly string[]) {
    this.#findFolders = findFolders;
  }

  /**
   * Returns the agents with denied or held calls since `fromMs`.
   *
   * @throws If a file cannot be read.
   */
  async since(fromMs: number): Promise<AgentActivity[]> {
    const files = this.#findFolders().flatMap(savedDecisionFiles);
    const version = files.map((file) => statSync(file, { throwIfNoEntry: false })?.size).join();
    if (this.#read?.version !== version) this.#read = { version, agents: await readAgents(files) };
    return this.#read.agents
      .map((agent) => ({ ...agent, decisions: agent.decisions.filter(({ atMs }) => atMs >= fromMs) }))
      .filter(({ decisions }) => decisions.length > 0);
  }
}

function isLimited(line: LogLine): line is DecisionLine {
  return line.event === 'decision' && isTime(line.ts) && (isDenialLine(line) || line.heldMs > 0);
}

async function readAgents(files: readonly string[]): Promise<AgentActivity[]> {
  const lines: DecisionLine[] = [];
  for (const file of files)
    for await (const batch of readLogLines(file)) lines.push(...batch.filter(isLimited));
  lines.sort((a, b) => b.ts - a.ts);
  return [...Map.groupBy(lines, ({ tenant, agent }) => toNameKey(tenant, agent)).values()].map((own) => ({
    namespace: own[0]?.tenant ?? '',
    agent: own[0]?.agent ?? '',
    lastAllowedMs: 0,
    openCalls: 0,
    heldCalls: 0,
    decisions: own.slice(0, MAX_DECISIONS).map(toDecision),
  }));
}

function toDecision(line: DecisionLine): LimitedDecision {
  const { id, user, session } = line;
  const isDenied = line.outcome === 'deny';
  const violation = isDenied && line.reason ? toCauseFacts(line, line.reason).violation : undefined;
  return {
    id,
    atMs: line.ts,
    outcome: isDenied ? 'deny' : 'hold',
    user,
    session,
    subject: subjectOf(line),
    reason: line.reason || undefined,
    waitMs: isDenied ? line.waitMs : line.heldMs,
    policy: violation ? policyLabel(violation.policy) : line.policy,
    limit: violation?.limit ?? '',
    violation,
    detail: line.detail ?? '',
    route: line.route,
  };
}
