// The interface through which runaway detection reads one model API's history. Each API implements it in `turns.ts`.

import { isMap, type JsonObject, textOf } from '../json/json.ts';

/** A part of a history item. `id` is '' if calls and results are paired by order. */
export type ConversationPiece =
  | { readonly kind: 'call'; readonly id: string; readonly tool: string; readonly args: unknown }
  /** Any other output of the model. `content` is what it said, without its reasoning. */
  | { readonly kind: 'answer'; readonly content: unknown }
  /** `isFailure` is the API's own flag, if it has one. */
  | { readonly kind: 'result'; readonly id: string; readonly content: unknown; readonly isFailure?: boolean }
  | { readonly kind: 'message'; readonly content: unknown; readonly isOfUser: boolean };

export interface TurnDialect {
  piecesOf(item: JsonObject): ConversationPiece[];
  /**
   * How the sidecar appends a note. The note is either added as a new item, or merged into the last item where
   * possible. If `isKept` is true, the note is repeated in later requests.
   */
  readonly note:
    | { readonly kind: 'added'; toItem(text: string): JsonObject }
    | {
        readonly kind: 'joined';
        toItem(text: string, last: JsonObject, isKept: boolean): JsonObject | undefined;
      };
  /** Whether the provider would reject this request with a note. */
  rejectsNote?(request: JsonObject): boolean;
  /** Whether the reasoning signature may also cover earlier messages. If so, later requests must repeat a note. */
  signsHistory?(request: JsonObject): boolean;
}

/**
 * Converts a string, content blocks or any JSON to strings. Prompt cache markers are removed, because they move from
 * call to call.
 */
export function textsOf(content: unknown): string[] {
  if (typeof content === 'string') return [content];
  if (Array.isArray(content)) return content.flatMap(textsOf);
  if (!isMap(content)) return [String(content)];
  const isText = textOf(content.type).endsWith('text');
  return [isText ? textOf(content.text) : JSON.stringify({ ...content, cache_control: undefined })];
}
