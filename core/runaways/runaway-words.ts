// Messages about a runaway, for agents and users. Only the note to the model includes a tool name from the prompt, and
// it is sent only to the agent.

import { toTimestamp } from '../common/timestamp.ts';
import type { CacheLoss } from './cache-misses.ts';
import { EXPLOSION_WINDOW_MS } from './family.ts';
import { REPEAT_WINDOW, type RepetitionLoop } from './repetition.ts';
import type { RunawayVerdict } from './runaway-rules.ts';
import { HAMMERING_CALLS, HAMMERING_WINDOW_MS } from './upstream-error-run.ts';

/**
 * Builds the note that is sent to the model. `tool` is the tool with the repeating results. It is undefined if several
 * tools or plain messages are repeating.
 */
export function toNote(
  { calls, isCertain, pattern }: { calls: number; isCertain: boolean; pattern?: RepetitionLoop['pattern'] },
  tool: string | undefined,
): string {
  if (pattern === 'repeats')
    return `${calls} of the last ${REPEAT_WINDOW} calls repeated an earlier call. Try a different approach.`;
  if (pattern === 'idle')
    return `The last ${calls} responses took no action, and each got the same reply. Take the next step, or end the task.`;
  if (!isCertain)
    return `${calls} calls returned results very similar to earlier ones. If that is expected, continue. Otherwise, try a different approach.`;
  const which = tool === undefined ? '' : ` (\`${tool}\` keeps returning the same result)`;
  return `The last ${calls} calls returned nothing new${which}. Try a different approach or, if you are polling, wait longer between checks.`;
}

/** Describes what was detected, in one sentence without a final period. */
export function toFinding(verdict: RunawayVerdict, agent: string): string {
  switch (verdict.rule) {
    case 'nothing_new': {
      if (verdict.pattern !== undefined) return `${agent} ${describeLoop(verdict.pattern, verdict.calls)}`;
      const dollars = (verdict.spentMicros / 1_000_000).toFixed(2);
      const cost = verdict.act === 'stop' && dollars !== '0.00' ? `, which cost $${dollars}` : '';
      return `${agent} made no progress in ${verdict.calls} calls${cost}`;
    }
    case 'hammering':
      return `The model provider rejected ${HAMMERING_CALLS} calls within ${HAMMERING_WINDOW_MS / 1_000} s`;
    case 'ignored_wait':
      return `${agent} repeated a denied call ${verdict.calls === 1 ? '' : `${verdict.calls} times `}before its wait was over`;
    case 'explosion':
      return `${verdict.isNested ? 'Subagents of ' : ''}${agent} started ${verdict.agents} agents in ${EXPLOSION_WINDOW_MS / 60_000} minutes`;
  }
}

function describeLoop(pattern: RepetitionLoop['pattern'], calls: number): string {
  return pattern === 'repeats'
    ? `repeated an earlier call in ${calls} of its last ${REPEAT_WINDOW} calls`
    : `was told to continue ${calls} times, and took no action`;
}

/** The notice about repeated cache misses, for display. */
export function toCacheSentences({ calls, totalMicros }: CacheLoss, agent: string, model: string): string {
  const dollars = (totalMicros / 1_000_000).toFixed(2);
  const found = `${agent} missed the prompt cache of ${model} in ${calls} calls of one conversation, at an extra cost of ${dollars === '0.00' ? 'less than a cent' : `about $${dollars}`}.`;
  return `${found} Check that caching is enabled, and that the system prompt and the tools do not change between calls. No calls were affected.`;
}

export type RunawayTextContext = {
  readonly agent: string;
  readonly wallMs: number;
  /** Whether the action is enforced. False under Alert. */
  readonly isEnforced: boolean;
  /** The command that lifts the runaway's quarantine. */
  readonly resume: string;
};

/** Describes what was detected and the action taken. Used when the action is stronger than a note. */
export function toSentences(verdict: RunawayVerdict, context: RunawayTextContext): string {
  return `${toFinding(verdict, context.agent)}. ${toConsequence(verdict, context)}.`;
}

function toConsequence(verdict: RunawayVerdict, { wallMs, isEnforced, resume }: RunawayTextContext): string {
  const waits = (what: string): string =>
    isEnforced ? `Each ${what} waits a minute` : `With Throttle each ${what} would wait a minute`;
  if (verdict.rule === 'nothing_new')
    return verdict.act === 'stop' ? `It was stopped: to resume it, run \`${resume}\`` : waits('further call');
  const end = toTimestamp(wallMs + verdict.forMs);
  if (verdict.rule === 'ignored_wait') return `${toStep(verdict.act, isEnforced)} until ${end}`;
  if (verdict.rule === 'hammering')
    return isEnforced
      ? `Calls to it are paused, and Flyball asks again at ${end}`
      : `With Throttle, calls to it would be paused until ${end}`;
  const [stopped, whose] = verdict.isNested
    ? ['They were stopped, and new agents', 'these agents and new ones']
    : ['New agents', 'new agents'];
  return verdict.act === 'stop'
    ? `${stopped} are denied until ${end}: to resume, run \`${resume}\``
    : `${waits(`call from ${whose}`)} until ${end}`;
}

function toStep(act: 'hold' | 'deny', isEnforced: boolean): string {
  return `${isEnforced ? 'That call is' : 'With Throttle that call would be'} ${act === 'hold' ? 'held' : 'denied'}`;
}
