// The context and conflict error shared by all web UI actions.

import { describeTime, fromAuthor } from '../../core/page/sentences.ts';
import type { ViewerContext } from '../../core/page/viewer-context.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { PageSource } from './page-source.ts';

/** The context of an action. `by` is the viewer's name as recorded in the history. */
export type ActionContext = {
  readonly source: PageSource;
  readonly context: ViewerContext;
  readonly by: string;
};

/** Builds the conflict error for when another user acted first: "ben already allowed it at 13:40." */
export function toConflict({ context }: ActionContext, by: string, did: string, atMs: number): Problem {
  return new Problem('CONFLICT', `${fromAuthor(by).who} already ${did} at ${describeTime(atMs, context)}.`);
}
