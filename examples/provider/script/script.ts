// A script replaces the model: it reads a conversation and chooses the response, in a form common to all four APIs.

import type { Fields } from '../fields.ts';

export type Api = 'anthropic' | 'chat' | 'responses' | 'gemini';

export type ToolCall = {
  readonly kind: 'call';
  readonly name: string;
  /** The tool's arguments. A string is the input of a custom tool, which only OpenAI's APIs support. */
  readonly args: Fields | string;
  /** The tool's namespace. Only the Responses API has namespaces. */
  readonly namespace?: string;
};

/** One part of a response. Chat completions omit thinking blocks. */
export type Block = { readonly kind: 'text' | 'thinking'; readonly text: string } | ToolCall;

/** One history entry: model output, user input, or a tool result. */
export type Entry = Block | { readonly kind: 'user' | 'result'; readonly text: string };

export type Conversation = {
  readonly api: Api;
  /** Names of the tools that the request offers; `NAMESPACE.NAME` for one in a namespace. */
  readonly tools: readonly string[];
  /** The tool that the request tells the model to call. */
  readonly forcedTool: string | undefined;
  /** The history entries in order, including stored entries that the request only refers to. */
  readonly entries: readonly Entry[];
};

/** Chooses the model's response to a conversation. Called once for each valid request. */
export type Script = (conversation: Conversation) => readonly Block[];

export function say(text: string): Block {
  return { kind: 'text', text };
}

export function think(text: string): Block {
  return { kind: 'thinking', text };
}

export function call(name: string, args: ToolCall['args']): ToolCall {
  return { kind: 'call', name, args };
}

/** Creates a script that returns these responses in order, one per request, and then repeats the last. */
export function inTurn(...answers: readonly (readonly Block[])[]): Script {
  let requests = 0;
  return () => {
    requests += 1;
    return answers[Math.min(requests, answers.length) - 1] ?? [];
  };
}
