// Stops and resumes agents from the web UI, and undoes either. Failures reject with a Problem.

import type { ActionReply } from '../../core/page/action-api.ts';
import { idOfTarget, namespaceOfStop } from '../../core/page/causes.ts';
import { describeTarget } from '../../core/page/sentences.ts';
import { sees } from '../../core/page/viewer-context.ts';
import type { Stop } from '../../core/policy/stop-rule.ts';
import type { Reach } from '../../core/stops/reach.ts';
import { describeMissed, reachInWords } from '../../core/stops/reach-words.ts';
import { activeAt, type StopAction } from '../../core/stops/stop-action.ts';
import { authorizeStop, checkRight } from '../../lib/admin/rights.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { type ActionContext, toConflict } from './action-context.ts';
import { toUndoToken, type UndoToken } from './undo-token.ts';

/** Creates a stop. Fails with a conflict if an active stop has the same target. */
export async function stop(acting: ActionContext, wanted: Omit<Stop, 'by'>): Promise<ActionReply> {
  const { source, context, by } = acting;
  const action: StopAction = { ...wanted, kind: 'stop', by, atMs: context.wallMs };
  checkRight(context.acts, namespaceOfStop(action));
  const id = idOfTarget(action.target, context);
  const active = await activeStops(acting);
  const before = active.find(({ target }) => idOfTarget(target, context) === id);
  if (before !== undefined) throw toConflict(acting, before.by, 'stopped it', before.atMs);
  const { outcome, unmatched, unconfirmed, reach } = await source.stop(
    authorizeStop(context.acts, action, active),
  );
  if (outcome === 'full') throw new Problem('EXHAUSTED', 'Too many stops are active: lift one first.');
  const undo = toUndoToken({ of: 'stop', id, second: toSecond(action.atMs) });
  const note = unmatched ? ' No running agent matches this stop.' : '';
  return {
    message: `Stopped ${describeTarget(action.target)}.${note}${describeReach(reach)}${describeUnconfirmed(unconfirmed)}`,
    undo,
  };
}

/** Lifts a stop. If `second` is set, the stop must have been created in that second. */
export async function resume(acting: ActionContext, id: string, second?: number): Promise<ActionReply> {
  const { source, context, by } = acting;
  const found = (await activeStops(acting)).find(({ target }) => idOfTarget(target, context) === id);
  if (found === undefined) throw await toInactiveProblem(acting, id);
  checkRight(context.acts, namespaceOfStop(found));
  if (second !== undefined && toSecond(found.atMs) !== second)
    throw toConflict(acting, found.by, 'stopped it again', found.atMs);
  const { target } = found;
  const action = { target, by, atMs: context.wallMs, untilMs: Number.POSITIVE_INFINITY, reason: '' };
  const lifting = authorizeStop(context.acts, { ...action, kind: 'resume' }, [found]);
  const { outcome, unconfirmed } = await source.stop(lifting);
  if (outcome !== 'done') throw await toInactiveProblem(acting, id);
  const undo = toUndoToken({ of: 'resume', id, second: toSecond(found.atMs) });
  return { message: `Resumed ${describeTarget(target)}.${describeUnconfirmed(unconfirmed)}`, undo };
}

/** Undoes a stop or a resume. A lifted stop is restored with its original expiry and reason. */
export async function undoStop(
  acting: ActionContext,
  { of, id, second }: UndoToken & { of: 'stop' | 'resume' },
) {
  if (of === 'stop') return resume(acting, id, second);
  const lifted = (await actsOn(acting, id)).findLast(
    (action) => action.kind === 'stop' && toSecond(action.atMs) === second,
  );
  if (lifted === undefined || lifted.untilMs <= acting.context.wallMs)
    throw new Problem('NOT_FOUND', 'That stop would already have expired: create a new one.');
  const { target, untilMs, reason } = lifted;
  return stop(acting, { target, untilMs, reason });
}

/** Returns the active stops visible to the viewer, excluding stops defined in policies or made at the hub. */
async function activeStops({ source, context }: ActionContext): Promise<StopAction[]> {
  return activeAt((await source.state()).stops, context.wallMs).filter(
    (each): each is StopAction =>
      'kind' in each && !('origin' in each) && sees(context, namespaceOfStop(each)),
  );
}

async function actsOn({ source, context }: ActionContext, id: string): Promise<StopAction[]> {
  const { stops } = await source.actions();
  return stops.filter(
    (action) => sees(context, namespaceOfStop(action)) && idOfTarget(action.target, context) === id,
  );
}

async function toInactiveProblem(acting: ActionContext, id: string): Promise<Problem> {
  const last = (await actsOn(acting, id)).at(-1);
  return last?.kind === 'resume'
    ? toConflict(acting, last.by, 'resumed it', last.atMs)
    : new Problem(
        'NOT_FOUND',
        'Stop not found. To lift a stop that is defined in a policy, edit the policy.',
      );
}

function describeReach(reach: Reach | undefined): string {
  if (reach === undefined || reach.total === 0) return '';
  const missed = describeMissed(reach).map(({ problem, fix }) => ` ${problem} (${fix}).`);
  return ` The stop reached ${reachInWords(reach)}.${missed.join('')}`;
}

function describeUnconfirmed(clusters: readonly string[] = []): string {
  return clusters.length === 0 ? '' : ` These clusters have not confirmed it: ${clusters.join(', ')}.`;
}

function toSecond(wallMs: number): number {
  return Math.floor(wallMs / 1_000);
}
