// What the property needs to know of an API, and what several APIs write alike.

import { type Fields, isFields } from '../../../../../examples/provider/fields.ts';
import type { GeneratedConversation, GivenAnswer, Style } from './conversation.ts';

/** One block, item or part of a history. */
export type HistoryPiece = {
  readonly kind: 'text' | 'thinking' | 'call' | 'result' | 'prompt';
  /** For a call, its arguments. */
  readonly text: string;
  /** Pairs a call and its result. Without it, the tool's name and their order do. */
  readonly id?: unknown;
  readonly tool?: unknown;
  /** A call as it was written; of any other piece, all but the text. */
  readonly fields: Fields;
  /** The other fields of its message. */
  readonly around?: Fields;
};

/** `messages` is what an agent adds to its history. */
export type AssembledAnswer = { readonly messages: readonly Fields[]; readonly rest: Fields };

export type ReadRequest = AssembledAnswer & {
  readonly tools: readonly Fields[];
  /** Where the request names tools outside their list. */
  readonly references: unknown;
};

export type ApiRow = {
  readonly name: string;
  /** The ways in which servers of this API depart from its usual ids, indexes and order of events. */
  readonly quirks: readonly string[];
  /** The quirks that the SDK misreads. It then gets the original answer as it is usually written. */
  readonly quirksBeyondSdk?: readonly string[];
  /** The content type of a stream, if it is not one of server-sent events. */
  readonly streamType?: string;
  pathOf(style: Style): string;
  headersOf?(style: Style): Readonly<Record<string, string>>;

  // The provider.
  write(answer: GivenAnswer, style: Style): Buffer;
  read(request: Fields): ReadRequest;
  piecesOf(message: Fields): HistoryPiece[];
  /** The rules for a history that only this API has. */
  checkOwnRules?(messages: readonly Fields[]): void;

  // The agent.
  toRequest(messages: readonly Fields[], conversation: GeneratedConversation): Fields;
  /** Reads an answer with the official SDK. */
  assemble(response: Response, style: Style): Promise<AssembledAnswer>;
  asOneText(text: string, calls: readonly Fields[]): Fields[];
  /** The results of these calls, and then a prompt. */
  toReply(calls: readonly HistoryPiece[], style: Style): Fields[];
  /** Puts a cache mark at the end of a message. */
  mark?(message: Fields): Fields;
};

export const PROMPT = 'Go on.';
export const MARK = { cache_control: { type: 'ephemeral' } };

export function toResultText({ text }: HistoryPiece): string {
  return `Done: ${text}`;
}

export function toEventStream(events: readonly (Fields | string)[], { lineEnd }: Style): Buffer {
  const lines = events.flatMap((event) => [
    ...(isFields(event) && event.type ? [`event: ${event.type}`] : []),
    `data: ${isFields(event) ? JSON.stringify(event) : event}`,
    '',
  ]);
  return Buffer.from(lines.join(lineEnd) + lineEnd);
}

/** It has white space, so that a body which was written again differs. */
export function toBody(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value, null, 1));
}

/** The events of several blocks. With late ends, each block's last event comes after all others, as from llama-server. */
export function inOrder<Event>(blocks: readonly (readonly Event[])[], hasLateEnds: boolean): Event[] {
  if (!hasLateEnds) return blocks.flat();
  return [
    ...blocks.flatMap((events) => events.slice(0, -1)),
    ...blocks.flatMap((events) => events.slice(-1)),
  ];
}

/** The options with which an SDK gets this response, whatever it asks. */
export function replaying(response: Response) {
  return { apiKey: 'key', fetch: async () => response };
}
