// How one model API writes the history of a conversation. Each has a file `turns.ts`.

import { isMap, type Json, textOf } from '../json/json.ts';

/** A part of an item of the history. `id` is '' where calls and results are paired by their order. */
export type Piece =
  | { readonly kind: 'call'; readonly id: string; readonly tool: string; readonly args: unknown }
  /** Whatever else the model has written. */
  | { readonly kind: 'answer' }
  | { readonly kind: 'result'; readonly id: string; readonly content: unknown; readonly isFailure: boolean }
  | { readonly kind: 'message'; readonly content: unknown; readonly isOfUser: boolean };

export interface TurnDialect {
  piecesOf(item: Json): Piece[];
  /** How a text of ours gets behind the last item: in a new one, or in that item, unless that has no place for it. */
  readonly note:
    | { readonly kind: 'added'; toItem(text: string): Json }
    | { readonly kind: 'joined'; toItem(text: string, last: Json): Json | undefined };
  /** With a note its provider could refuse this request, or later ones. */
  barsNote?(request: Json): boolean;
}

/** A text, or blocks, or any JSON, as texts. Marks for the prompt cache are left out: they move from call to call. */
export function textsOf(content: unknown): string[] {
  if (typeof content === 'string') return [content];
  if (Array.isArray(content)) return content.flatMap(textsOf);
  if (!isMap(content)) return [String(content)];
  const isText = textOf(content.type).endsWith('text');
  return [isText ? textOf(content.text) : JSON.stringify({ ...content, cache_control: undefined })];
}

/** For APIs that have no mark for a failure: does the result begin as frameworks write one? */
export function readsAsFailure(content: unknown): boolean {
  return /^\W{0,4}(?:an )?error\b/i.test(textsOf(content)[0] ?? '');
}
