// Terminal messages about policies, at the start and after each change.

import { policyLabel, policyName } from '../../../core/denial/denial.ts';
import { type Selectable, selects } from '../../../core/policy/plan.ts';
import type { Policy } from '../../../core/policy/policy.ts';
import type { PolicyLoad, SourceProblem } from '../../../core/policy/policy-source.ts';
import {
  type LabelSet,
  matchesLabels,
  type Selector,
  toSelectorText,
} from '../../../core/policy/value/selector.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { agentLabels } from '../../../sidecar/settings/agent-labels.ts';
import type { SidecarSettings } from '../../../sidecar/settings/settings.ts';
import { type Terminal, TRANSIENT } from '../../command/command.ts';
import { describeProblems } from '../../policy/load-words.ts';

/** The sidecar whose policies are announced, and its terminal. */
type PolicyNotesOptions = {
  readonly settings: SidecarSettings;
  readonly terminal: Terminal;
};

/** Each load makes the messages about earlier loads obsolete. */
const LATEST_LOAD = { topic: 'policies' };

/**
 * Returns a callback that reports each policy load. Revision 1 is reported only once, even though a second start
 * attempt loads it again. `agent` is set if labels from a control plane replace the configured labels.
 */
export function announcePolicies({
  settings,
  terminal,
}: PolicyNotesOptions): (load: PolicyLoad, revision: number, agent?: Selectable) => void {
  let isBroken = false;
  let reportedRevision = 0;
  let said: ReadonlySet<string> = new Set();
  const announceReceived = (
    load: Extract<PolicyLoad, { kind: 'loaded' }>,
    revision: number,
    agent: Selectable,
  ): void => {
    terminal.err(describeReceived(load, revision, { agent, said }));
    if (load.unread !== undefined) terminal.err(describeUnread(load.unread), 'error');
    said = new Set(load.warnings);
  };
  return (load, revision, agent = agentLabels(settings)) => {
    if (load.kind === 'broken') {
      isBroken = true;
      announceBroken(load, revision, terminal);
      return;
    }
    if (isBroken) announceFixed(terminal);
    isBroken = false;
    if (revision === reportedRevision) return;
    reportedRevision = revision;
    if (settings.control !== undefined) {
      announceReceived(load, revision, agent);
      return;
    }
    terminal.err(describeLoaded(load, settings, revision), undefined, LATEST_LOAD);
    if (revision > 1)
      terminal.err(`flyball: policies changed, revision ${revision} is active\n`, undefined, TRANSIENT);
  };
}

function announceFixed({ err, alert = err, remind }: Terminal): void {
  remind?.('policies', undefined);
  alert('flyball: the policies are valid again\n', undefined, { ...LATEST_LOAD, isTransient: true });
}

function announceBroken(
  load: Extract<PolicyLoad, { kind: 'broken' }>,
  revision: number,
  terminal: Terminal,
): void {
  if (revision === 0) {
    terminal.err(`flyball: the policies are invalid:\n${describeProblems(load)}`, 'error');
    return;
  }
  const what = `flyball: the changed policies are invalid; revision ${revision} remains active`;
  // A banner has few rows, so warnings would displace the problems. They are printed once the edit is valid.
  const problems = describeProblems(terminal.alert ? { ...load, warnings: [] } : load);
  (terminal.alert ?? terminal.err)(`${what}:\n${problems}`, 'error', LATEST_LOAD);
  terminal.remind?.('policies', what);
}

/**
 * The maximum number of warnings and non-matching policies to print on each change. The output is limited because
 * writing to the terminal blocks calls.
 */
const MAX_LINES_AGAIN = 100;

const MAX_WARNING = 1_024;

function describeUnread(problems: readonly SourceProblem[]): string {
  const what =
    'failed to parse some policies; their last valid versions remain active, and one without such a version denies the agents that it selects';
  return `flyball: ${what}:\n${describeProblems({ kind: 'broken', problems })}`;
}

/**
 * Describes the policies received from a control plane. Most of them apply to other sidecars, so this reports only
 * counts, plus any new warnings for the policies that apply to this sidecar.
 */
function describeReceived(
  { policies, warnings }: Extract<PolicyLoad, { kind: 'loaded' }>,
  revision: number,
  { agent, said }: { readonly agent: Selectable; readonly said: ReadonlySet<string> },
): string {
  const own = new Set(policies.filter((policy) => selects(policy, agent, 'cluster')).map(policyLabel));
  const lines = warnings
    .filter((warning) => own.has(warning.slice(0, warning.indexOf(': '))) && !said.has(warning))
    .map((warning) => `flyball: warning: ${toPrintable(warning, MAX_WARNING)}\n`);
  return `${lines.join('')}flyball: revision ${revision} is active: ${own.size} of ${policies.length} policies apply to this sidecar\n`;
}

function describeLoaded(
  { policies, warnings }: Extract<PolicyLoad, { kind: 'loaded' }>,
  settings: SidecarSettings,
  revision: number,
): string {
  const most = revision > 1 ? MAX_LINES_AGAIN : Number.POSITIVE_INFINITY;
  const agent = agentLabels(settings);
  const idle = policies.filter((policy) => !selects(policy, agent, 'process'));
  return [
    ...warnings.slice(0, most).map((warning) => `flyball: warning: ${warning}\n`),
    warnings.length > most
      ? `flyball: ${warnings.length - most} more warnings: run flyball check to list all\n`
      : '',
    ...idle
      .slice(0, most)
      .map(
        (policy) =>
          `flyball: the policy ${policyName(policyLabel(policy))} does not apply to this sidecar: ${missing(policy, agent).join('; ')}\n`,
      ),
    idle.length > most ? `flyball: ${idle.length - most} more policies do not apply to this sidecar\n` : '',
  ].join('');
}

/** Lists the labels that this sidecar would need in order to match the policy, and the flags that set them. */
function missing(policy: Policy, { labels, namespaceLabels }: Selectable): string[] {
  const wanted = (selector: Selector, given: LabelSet): string =>
    toSelectorText(selector.filter((requirement) => !matchesLabels([requirement], given)));
  const agent = wanted(policy.selector, labels);
  const namespace = wanted(policy.namespaceSelector, namespaceLabels);
  return [
    ...(agent === '' ? [] : [`it selects agents with ${agent} (--label)`]),
    ...(namespace === '' ? [] : [`it selects namespaces with ${namespace} (--namespace, --namespace-label)`]),
  ];
}
