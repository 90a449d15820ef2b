// Assigns the pieces of streamed tool calls to the calls that have started and not yet ended.

import { namesOfTool } from '../../../core/call/tool-name.ts';
import { type JsonObject, numberOf, textOf, toArguments } from '../json/json.ts';
import { type Notices, type ToolCall, UnreadableAnswer } from './tool-dialect.ts';

/** Each piece is compared with each open call. */
const MAX_OPEN = 64;

export type UnfinishedCall = {
  readonly index: number;
  readonly name: string;
  /** The assembled call. */
  readonly part: Record<string, unknown>;
  readonly pieces: JsonObject[];
  /** The JSON text of its arguments so far, in an API that streams text. */
  input: string;
  /** Clients may assemble other arguments than the sidecar does. */
  isAmbiguous: boolean;
};

/** A piece that fits several calls is a piece of each, so it reaches the agent only if all of them are allowed. */
export class UnfinishedCalls {
  readonly #calls = new Set<UnfinishedCall>();

  get all(): UnfinishedCall[] {
    return [...this.#calls];
  }

  /** The calls that an event with this index fits: all, if it has none. */
  at(index: unknown): UnfinishedCall[] {
    return this.all.filter((call) => typeof index !== 'number' || call.index === index);
  }

  open(index: unknown, name: unknown, part: UnfinishedCall['part'], piece: JsonObject): UnfinishedCall {
    const call = {
      index: numberOf(index),
      name: textOf(name),
      part,
      pieces: [piece],
      input: '',
      isAmbiguous: false,
    };
    if (this.#calls.add(call).size > MAX_OPEN)
      throw new UnreadableAnswer(`more than ${MAX_OPEN} of them are unfinished`);
    return call;
  }

  /** Gives the piece to the calls that it fits, and returns the latest of them. */
  assign(piece: JsonObject, calls: readonly UnfinishedCall[]): UnfinishedCall | undefined {
    for (const call of calls) {
      call.pieces.push(piece);
      call.isAmbiguous ||= calls.length > 1;
    }
    return calls.at(-1);
  }

  close(call: UnfinishedCall, args: unknown): ToolCall {
    const { index, name, part, pieces, isAmbiguous } = call;
    this.#calls.delete(call);
    return {
      part,
      index,
      pieces,
      names: namesOfTool(name),
      args: isAmbiguous ? undefined : toArguments(args),
    };
  }
}

/** The text in place of each piece of the withheld calls: the notice for a call's first piece, and otherwise ''. */
export type Texts = ReadonlyMap<JsonObject, string>;

export function textsOf(notices: Notices): Texts {
  const texts = new Map<JsonObject, string>();
  for (const [{ pieces = [] }, notice] of notices)
    for (const [at, piece] of pieces.entries()) texts.set(piece, at === 0 ? (notice?.text ?? '') : '');
  return texts;
}

/** Replaces the withheld ones among parts whose text is `{text}`. */
export function withTexts(parts: readonly JsonObject[], texts: Texts): JsonObject[] {
  return parts
    .filter((part) => texts.get(part) !== '')
    .map((part) => (texts.has(part) ? { text: texts.get(part) } : part));
}
