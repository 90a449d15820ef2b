// Produces the summary and exit code when `flyball run` finishes.

import { providerAtHost } from '../../../core/providers/hosts.ts';
import type { PlanRow } from '../../../core/subscriptions/plan-rows.ts';
import type { BaseUrlMode, NamedUpstreams } from '../../../lib/agent-env/base-urls.ts';
import type { Client } from '../../../lib/agent-env/clients.ts';
import type { UsageRow } from '../../../sidecar/observe/records/usage-totals.ts';
import type { CaptureMode } from '../../capture/capture-setting.ts';
import { EXIT, type Terminal } from '../../command/command.ts';
import { errStyle } from '../../command/output-style.ts';
import { stateFolderOf } from '../../command/state-folder.ts';
import { wrapMessages } from '../../command/wrap.ts';
import { renderSummary, type SummaryForm, toSummaryForm } from '../../local-sidecar/output/summary.ts';
import type { PolicyMatches } from '../../local-sidecar/policy-matches.ts';
import { describeToolCoverage, describeUncovered } from '../../local-sidecar/tool-coverage/coverage-text.ts';
import type { ToolCoverage } from '../../local-sidecar/tool-coverage/coverage-tracker.ts';
import { updateSavedCoverage } from '../../local-sidecar/tool-coverage/saved-coverage.ts';
import { type ChildEnd, exitCodeOf } from '../child.ts';
import type { ContactedHosts } from '../observe/contacted-hosts.ts';
import type { LeftoverProcess } from '../observe/leftover-processes.ts';
import {
  type Coverage,
  countGovernedCalls,
  describeBriefEnd,
  describeCoverage,
  findCoverageFailure,
  withoutOwnHosts,
} from './coverage.ts';
import { describeLeftoverProcesses } from './leftover-warning.ts';
import { describeUngoverned } from './ungoverned.ts';

type RunRequest = {
  readonly settings: {
    readonly summary: SummaryForm | 'github';
    readonly quiet: boolean;
    readonly state: string | undefined;
    readonly requireGoverned: boolean;
    readonly upstreams: NamedUpstreams | undefined;
    readonly join: URL | undefined;
    readonly forwardProxy: boolean;
    readonly baseUrls: BaseUrlMode | undefined;
  };
  /** The command and its arguments. */
  readonly rest: readonly string[];
  readonly terminal: Terminal;
};

type EndedRun = {
  readonly end: ChildEnd;
  readonly heading: string;
  /** The line that replaces the usage table. Set only for a brief run. */
  readonly briefStatus: string | undefined;
  readonly capture: CaptureMode;
  /** The known agent that the command starts, if any. */
  readonly agent: Client | undefined;
  /** The usage of the run, or undefined if the joined sidecar is no longer reachable. */
  readonly usage?: readonly UsageRow[];
  readonly plans?: readonly PlanRow[];
  readonly hosts: ContactedHosts;
  readonly scanFailure: Coverage['scanFailure'];
  /** Undefined for a joined sidecar. */
  readonly matches: PolicyMatches | undefined;
  readonly leftoverProcesses: readonly LeftoverProcess[];
};

const MAX_LISTED_TOOLS = 5;

const SIDECAR_GONE =
  "flyball run: the sidecar is no longer responding; see the sidecar's own summary for usage\n";

/** Prints the summary, and returns the exit code. A failure of the command takes precedence over `--require-governed`. */
export async function reportEnd(request: RunRequest, run: EndedRun): Promise<number> {
  const { settings, terminal } = request;
  const { end, heading, usage, plans = [], leftoverProcesses } = run;
  if (end.kind === 'not-started') {
    terminal.err(`flyball run: ${end.problem}\n`);
    return end.code;
  }
  const form = toSummaryForm(settings.summary);
  const coverage = toCoverage(run, settings.forwardProxy);
  const failure = settings.requireGoverned ? findRequireFailure(coverage, usage) : undefined;
  const exitCode = exitCodeOf(end) || (failure === undefined ? EXIT.ok : EXIT.problems);
  const unmatchedToolPatterns = run.matches?.toolPatterns.unmatched();
  const toolCoverage = run.matches?.toolCoverage.report();
  const ending = {
    heading,
    exitCode,
    more: { ...coverage, unmatchedToolPatterns, toolCoverage, leftoverProcesses },
  };
  const style = errStyle(terminal);
  const wrap = (messages: string): string => wrapMessages(messages, style.columns);
  const shown = withoutOwnHosts(coverage, run.agent?.ownHosts);
  const changed = await recordToolCoverage(request, run);
  const summarize = (rows: readonly UsageRow[]): string =>
    run.briefStatus === undefined
      ? renderSummary(form, { usage: rows, plans }, ending, style)
      : describeBriefEnd(run.briefStatus, rows, shown, changed?.coverage.uncoveredTools);
  const summary = usage === undefined ? wrap(SIDECAR_GONE) : summarize(usage);
  const coverageChange =
    changed && run.briefStatus === undefined ? describeCoverageChange(changed, settings.quiet) : '';
  const remarks =
    coverageChange + describeGaps(request, run, shown) + describeLeftoverProcesses(leftoverProcesses);
  const verdict = failure === undefined ? '' : `flyball run: --require-governed: ${failure}\n`;
  terminal.err(form === 'text' ? summary + wrap(remarks) : summary);
  if (form !== 'json') terminal.err(wrap(verdict));
  if (settings.summary === 'github')
    (await import('./job-summary.ts')).appendJobSummary(
      { usage, plans, remarks: remarks + verdict },
      terminal,
    );
  return exitCode;
}

type CoverageChange = {
  readonly coverage: ToolCoverage;
  readonly isFirst: boolean;
  readonly isSaved: boolean;
};

/** Saves the tool coverage for `flyball doctor`, and returns it if it is worth reporting. */
async function recordToolCoverage(
  { settings, terminal }: RunRequest,
  { matches, briefStatus }: EndedRun,
): Promise<CoverageChange | undefined> {
  const coverage = matches?.toolCoverage.hasTools ? matches.toolCoverage.report() : undefined;
  if (coverage === undefined) return undefined;
  const folder = stateFolderOf({ settings, env: terminal.env });
  const change = folder === undefined ? undefined : await updateSavedCoverage(folder, coverage);
  if (change === 'same' || (change === undefined && briefStatus !== undefined)) return undefined;
  return { coverage, isFirst: change === 'first', isSaved: folder !== undefined };
}

/** A quiet first run names only the uncovered tools. */
function describeCoverageChange({ coverage, isFirst, isSaved }: CoverageChange, isQuiet: boolean): string {
  if (isFirst && isQuiet) return describeUncovered(coverage, MAX_LISTED_TOOLS);
  const hint = isSaved ? ' (shown when it changes, and by flyball doctor)' : '';
  return `flyball: tool coverage${hint}:\n${describeToolCoverage(coverage, MAX_LISTED_TOOLS)}`;
}

/** Describes ungoverned traffic and rules without effect, for display below the usage table. */
function describeGaps(
  { settings, rest, terminal }: RunRequest,
  { usage, capture, agent, matches, briefStatus }: EndedRun,
  coverage: Coverage,
): string {
  const { upstreams, join } = settings;
  const command = { words: rest, env: terminal.env, upstreams, isJoined: join !== undefined, capture };
  const isBrief = briefStatus !== undefined;
  // A bypass has its own, more specific hint.
  // A known agent that contacted only its own hosts was simply not used.
  const isUnused = capture === 'all' && settings.baseUrls !== 'override' && coverage.otherHosts.length === 0;
  const needsHint =
    usage !== undefined && coverage.bypasses.length === 0 && !((agent || isBrief) && isUnused);
  const hint = needsHint ? describeUngoverned(command, usage) : '';
  if (isBrief) {
    // Always-on policies are for all agents, so one run need not match them. After a call, the last line has the hosts.
    const otherHosts = coverage.governedCalls === 0 ? coverage.otherHosts : [];
    return hint + describeCoverage({ ...coverage, otherHosts, unmatchedPolicies: [] });
  }
  const unmatchedPolicies = settings.quiet ? matches?.unexpectedlyUnmatched() : coverage.unmatchedPolicies;
  return (
    hint + describeCoverage({ ...coverage, unmatchedPolicies }) + (matches?.toolPatterns.describe() ?? '')
  );
}

function findRequireFailure(coverage: Coverage, usage: EndedRun['usage']): string | undefined {
  return usage === undefined ? 'failed to read the calls from the sidecar' : findCoverageFailure(coverage);
}

function toCoverage({ usage = [], hosts, matches, scanFailure }: EndedRun, hasTunnels: boolean): Coverage {
  // The forward proxy allows tunnels to providers whose API Flyball cannot read, and counts them by host name.
  for (const { upstream, admitted } of hasTunnels ? usage : [])
    if (admitted > 0 && providerAtHost(upstream)?.catalog?.protocol === 'other')
      hosts.seen({ host: upstream, port: 443 });
  return {
    governedCalls: countGovernedCalls(usage),
    callsWithoutPlanReading:
      usage.reduce((sum, row) => sum + (row.callsWithoutPlanReading ?? 0), 0) || undefined,
    ...hosts.lists(),
    scanFailure,
    unmatchedPolicies: matches?.unmatched(),
  };
}
