// Stops and resumes agents from the page, and undoes either. Failures reject with a Problem.

import { idOfTarget, namespaceOfStop } from '../../core/page/causes.ts';
import type { ActReply } from '../../core/page/page-api.ts';
import { describeTarget } from '../../core/page/sentences.ts';
import { sees } from '../../core/page/viewer-context.ts';
import type { Stop } from '../../core/policy/stop-rule.ts';
import { activeAt, type StopAct } from '../../core/stop/stop-act.ts';
import { Problem } from '../../runtime/problem.ts';
import { type Acting, checkRight, toLate } from './acting.ts';
import { toUndoToken, type UndoToken } from './undo-token.ts';

/** The most stops per namespace for viewers with rights in only some namespaces. A control plane holds 256 in all. */
const MAX_IN_NAMESPACE = 32;

/** Creates a stop. Fails with a conflict if one with the same target is active. */
export async function stop(acting: Acting, wanted: Omit<Stop, 'by'>): Promise<ActReply> {
  const { source, context, by } = acting;
  const act: StopAct = { ...wanted, kind: 'stop', by, atMs: context.wallMs };
  const namespace = namespaceOfStop(act);
  checkRight(acting, namespace);
  const id = idOfTarget(act.target, context);
  const active = await activeStops(acting);
  const before = active.find(({ target }) => idOfTarget(target, context) === id);
  if (before !== undefined) throw toLate(acting, before.by, 'stopped it', before.atMs);
  const own = active.filter((each) => namespaceOfStop(each) === namespace);
  if (context.acts !== 'all' && own.length >= MAX_IN_NAMESPACE)
    throw new Problem(
      'EXHAUSTED',
      `This namespace has ${own.length} stops: resume one, or write the stop into a policy.`,
    );
  if ((await source.stop(act)).outcome === 'full')
    throw new Problem('EXHAUSTED', 'There are too many stops: resume one first.');
  const undo = toUndoToken({ of: 'stop', id, second: toSecond(act.atMs) });
  return { message: `Stopped ${describeTarget(act.target)}.`, undo };
}

/** Lifts a stop. With `second`: only if the stop was made in that second. */
export async function resume(acting: Acting, id: string, second?: number): Promise<ActReply> {
  const { source, context, by } = acting;
  const found = (await activeStops(acting)).find(({ target }) => idOfTarget(target, context) === id);
  if (found === undefined) throw await toGone(acting, id);
  checkRight(acting, namespaceOfStop(found));
  if (second !== undefined && toSecond(found.atMs) !== second)
    throw toLate(acting, found.by, 'stopped it again', found.atMs);
  const { target } = found;
  const act = { target, by, atMs: context.wallMs, untilMs: Number.POSITIVE_INFINITY, reason: '' };
  if ((await source.stop({ ...act, kind: 'resume' })).outcome !== 'done') throw await toGone(acting, id);
  const undo = toUndoToken({ of: 'resume', id, second: toSecond(found.atMs) });
  return { message: `Resumed ${describeTarget(target)}.`, undo };
}

/** Undoes a stop or a resume. A lifted stop is restored with its end and its reason. */
export async function undoStop(acting: Acting, { of, id, second }: UndoToken & { of: 'stop' | 'resume' }) {
  if (of === 'stop') return resume(acting, id, second);
  const lifted = (await actsOn(acting, id)).findLast(
    (act) => act.kind === 'stop' && toSecond(act.atMs) === second,
  );
  if (lifted === undefined || lifted.untilMs <= acting.context.wallMs)
    throw new Problem('NOT_FOUND', 'That stop would have ended by now: make a new one.');
  const { target, untilMs, reason } = lifted;
  return stop(acting, { target, untilMs, reason });
}

/** The visible active stops, except those of policies. */
async function activeStops({ source, context }: Acting): Promise<StopAct[]> {
  return activeAt((await source.state()).stops, context.wallMs).filter(
    (each): each is StopAct => 'kind' in each && sees(context, namespaceOfStop(each)),
  );
}

async function actsOn({ source, context }: Acting, id: string): Promise<StopAct[]> {
  const { stops } = await source.acts();
  return stops.filter((act) => sees(context, namespaceOfStop(act)) && idOfTarget(act.target, context) === id);
}

async function toGone(acting: Acting, id: string): Promise<Problem> {
  const last = (await actsOn(acting, id)).at(-1);
  return last?.kind === 'resume'
    ? toLate(acting, last.by, 'resumed it', last.atMs)
    : new Problem('NOT_FOUND', 'There is no such stop. One in a policy is lifted by editing the policy.');
}

function toSecond(wallMs: number): number {
  return Math.floor(wallMs / 1_000);
}
