// Terminal messages about a sidecar's events.

import { matchesGlob } from '../../../core/policy/value/glob.ts';
import type { Confirmation } from '../../../lib/admin/confirmation.ts';
import type { LogLevel } from '../../../lib/runtime/log.ts';
import type { LimitedCall, SidecarEvent } from '../../../sidecar/call/host-program.ts';
import type { Workload } from '../../../sidecar/identity/identity.ts';
import type { SidecarSettings } from '../../../sidecar/settings/settings.ts';
import { describeVerdict, describeWaiting, type VerdictRoute } from '../../approvals/approval-lines.ts';
import { describeChange } from '../../budgets/budget-words.ts';
import { type Relevance, type Terminal, TRANSIENT } from '../../command/command.ts';
import { errStyle } from '../../command/output-style.ts';
import { describeLeftOpen } from '../../history/open-jobs.ts';
import { describeStop, describeTarget, withoutDefaultNamespace } from '../../stops/stop-words.ts';
import { withLocalEnds } from '../../terminal/local-time.ts';
import { type TopUpAdviser, warnOfUsage } from './usage-warning.ts';

/** Follows a sidecar's approval requests for the person at the terminal. */
export type ApprovalListener = {
  /** Whether Ctrl-Z can open the approval prompt at the moment. */
  hasPrompt(): boolean;
  /** Called for each new request. */
  asked(): void;
  /** Called for each verdict that this process records. */
  decided(id: string): void;
};

type EventOptions = {
  readonly settings: SidecarSettings;
  readonly terminal: Terminal;
  readonly workload: Workload;
  readonly isForOneCommand?: boolean | undefined;
  readonly topUps?: TopUpAdviser | undefined;
  readonly approvals?: ApprovalListener | undefined;
  callLimited?(call: LimitedCall): void;
};

/** Reports a sidecar event on the terminal. */
export function reportEvent(
  event: Exclude<SidecarEvent, { kind: 'policies-changed' }>,
  { terminal, settings, callLimited, topUps, approvals, workload, isForOneCommand }: EventOptions,
  confirmation: Confirmation | undefined,
): void {
  const say = (text: string, level?: LogLevel, relevance?: Relevance): void =>
    terminal.err(`flyball: ${text}\n`, level, relevance);
  switch (event.kind) {
    case 'call-limited':
      callLimited?.(event.call);
      return;
    case 'limit-warning':
      warnOfUsage(event.warning.status, event.call, {
        terminal,
        topUps,
        isInPod: settings.podState !== undefined,
      });
      return;
    case 'plan-warning':
      (terminal.alert ?? terminal.err)(`flyball: ${event.sentence}\n`, 'warn', TRANSIENT);
      return;
    case 'stop-changed':
      say(...describeStopChange(event, isForOneCommand ? workload : undefined));
      return;
    case 'approval-asked':
      approvals?.asked();
      (terminal.flash ?? terminal.err)(
        `flyball: ${describeWaiting(event.asked, settings, routeOf(settings, confirmation, approvals), errStyle(terminal).columns)}\n`,
        'warn',
      );
      return;
    case 'approval-answered':
      approvals?.decided(event.approval.id);
      // This replaces the banner that announced the request.
      (terminal.alert ?? terminal.err)(`flyball: ${describeVerdict(event.approval)}\n`, undefined, TRANSIENT);
      return;
    case 'budget-changed': {
      const { act, done } = event;
      (terminal.flash ?? terminal.err)(
        `flyball: ${topUps?.changed(act, done) ?? describeChange(act, done)}\n`,
      );
      return;
    }
    case 'jobs-left-open':
      say(describeLeftOpen(event.jobs));
      return;
    case 'saving-changed':
      say(event.sentence, event.level, relevanceOfSaving(event.isUsageSaved));
      return;
    case 'runaway':
      say(withLocalEnds(event.sentences), 'warn');
  }
}

/** `run` is set if the sidecar governs one command, whose user could mistake another agent's stop for its own. */
function describeStopChange(
  event: Extract<SidecarEvent, { kind: 'stop-changed' }>,
  run: Workload | undefined,
): [text: string, LogLevel, Relevance] {
  const stop = withoutDefaultNamespace(event.stop);
  const topic = `stop on ${describeTarget(stop.target)}`;
  const transient = { ...TRANSIENT, topic };
  if (event.isLifted) return [`lifted the ${topic}`, 'warn', transient];
  if (run?.agents && ![...run.agents].some((agent) => matchesGlob(stop.target.agent ?? '*', agent)))
    return [`the ${topic} does not apply to this agent, which is named ${run.agent}`, 'info', transient];
  return [describeStop(stop), 'warn', { topic }];
}

function relevanceOfSaving(isUsageSaved: boolean | undefined): Relevance {
  return isUsageSaved === undefined ? {} : { topic: 'saving', isTransient: isUsageSaved };
}

function routeOf(
  { control }: SidecarSettings,
  confirmation: Confirmation | undefined,
  approvals: ApprovalListener | undefined,
): VerdictRoute {
  if (control === undefined && (confirmation?.kind ?? 'unseen') === 'unseen') return 'none';
  return approvals?.hasPrompt() ? 'prompt' : 'command';
}
