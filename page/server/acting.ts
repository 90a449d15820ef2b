// The context, rights check and conflict error that all actions of the page share.

import { describeTime, fromAuthor } from '../../core/page/sentences.ts';
import { reaches, type ViewerContext } from '../../core/page/viewer-context.ts';
import { Problem } from '../../runtime/problem.ts';
import type { PageSource } from './page-source.ts';

/** `by` is the viewer's name as acts record it. */
export type Acting = { readonly source: PageSource; readonly context: ViewerContext; readonly by: string };

/** Throws a Problem (FORBIDDEN) unless the viewer may act there. `namespace` is undefined for cluster-wide acts. */
export function checkRight({ context }: Acting, namespace: string | undefined): void {
  if (reaches(context.acts, namespace)) return;
  const where = namespace === undefined ? 'on what concerns all namespaces' : 'in this namespace';
  throw new Problem('FORBIDDEN', `You may not act ${where}: ask somebody who may.`);
}

/** "ben was first, and allowed it at 13:40." */
export function toLate({ context }: Acting, by: string, did: string, atMs: number): Problem {
  return new Problem(
    'CONFLICT',
    `${fromAuthor(by).who} was first, and ${did} at ${describeTime(atMs, context)}.`,
  );
}
