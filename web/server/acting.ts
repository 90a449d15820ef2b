// The context and conflict error that all actions of the page share.

import { describeTime, fromAuthor } from '../../core/page/sentences.ts';
import type { ViewerContext } from '../../core/page/viewer-context.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { PageSource } from './page-source.ts';

/** `by` is the viewer's name as acts record it. */
export type Acting = { readonly source: PageSource; readonly context: ViewerContext; readonly by: string };

/** "ben was first, and allowed it at 13:40." */
export function toLate({ context }: Acting, by: string, did: string, atMs: number): Problem {
  return new Problem(
    'CONFLICT',
    `${fromAuthor(by).who} was first, and ${did} at ${describeTime(atMs, context)}.`,
  );
}
