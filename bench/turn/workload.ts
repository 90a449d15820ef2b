// The workload shared by all APIs: the prompt, the tools, and the response text.

import { randomUUID } from 'node:crypto';

/** The request and response formats of one API, as used by a coding agent and its provider. */
export type TurnApi<Event = never> = {
  readonly name: string;
  /** The provider name. The API's route in a sidecar is `/<provider><path>`. */
  readonly provider: 'anthropic' | 'openai' | 'gemini' | 'bedrock';
  readonly path: string;
  readonly model: string;
  headers(session: string, key: string): Readonly<Record<string, string>>;
  /** A request whose list of messages ends with `HISTORY`. */
  request(session: string): object;
  /** The messages that a response and its tool's result add. `isLatest` is false once a later turn follows. */
  exchange(callId: string, result: string, isLatest: boolean): readonly object[];
  /**
   * The stream's opening events. They are followed by one event for each of `WORDS`, and then by the closing events,
   * which call a tool.
   */
  opening(inputTokens: number): string;
  readonly wordEvents: readonly string[];
  closing(callId: string, inputTokens: number): string;
  /** The arguments of the call that `closing` makes, if they are not those of the shell. */
  argumentsOf?(callId: string): string;
  /** The result of a call, if it is not the same source code in each conversation. */
  resultOf?(name: string, bytes: number): string;
  /** Returns the fragment of text or of tool arguments that an event carries. */
  readDelta(event: Event): string | null | undefined;
  /** A string that appears only in the last event of a stream. */
  readonly endMark: string;
};

/** Placeholder for the messages of all previous turns. */
export const HISTORY = '<history>';
/** The API key of every request. Only LiteLLM validates it. */
export const API_KEY = `sk-${randomUUID()}`;
export const TASK = 'Mend the build.';
export const OUTPUT_TOKENS = 620;
/** The number of uncached prompt tokens. */
export const FRESH_TOKENS = 2_200;

const WRITES = 30;
const PHRASE =
  'The| build| fails| because| `|read|Config|`| expects| "|strict|"| —| so| I| will| check| that| file|.\n\n';
/** The 300 pieces of a response's text. */
export const WORDS = Array.from({ length: 15 }, () => PHRASE.split('|')).flat();
export const TEXT = WORDS.join('');

/** Groups the events of the words into the 30 writes in which a mock provider sends them. */
export function toWrites({ wordEvents }: TurnApi): string[] {
  const size = wordEvents.length / WRITES;
  return Array.from({ length: WRITES }, (_, at) => wordEvents.slice(at * size, (at + 1) * size).join(''));
}

/** Generates source code whose JSON-escaped size is about `bytes`. Each `name` produces different code. */
export function sourceCode(name: string, bytes: number): string {
  const line = (at: number): string =>
    `\tconst part${at} = read("${name}/${at}.ts", { strict: true }); // ${at % 16 ? 'keeps the order' : 'Größe → 大小'}\n`;
  const lineBytes = JSON.stringify(line(10)).length - 2;
  return Array.from({ length: Math.round(bytes / lineBytes) }, (_, at) => line(at)).join('');
}

export const SYSTEM = sourceCode('system', 25_000);

/** Twenty tools, of which the first is the shell. */
export function toolsWith(shell: string): { name: string; description: string; parameters: object }[] {
  return Array.from({ length: 20 }, (_, at) => ({
    name: at === 0 ? shell : `tool_${at}`,
    description: sourceCode(`tool${at}`, 1_500),
    parameters: { type: 'object', properties: { command: { type: 'string' } }, required: ['command'] },
  }));
}

/** Returns the arguments of a shell tool call, split into stream chunks. */
export function argumentPieces(callId: string): readonly string[] {
  return ['{"', 'command', '":"', 'cat', ' src/', callId, '.ts', '"}'];
}

export function argumentsOf(callId: string): string {
  return argumentPieces(callId).join('');
}

/** OpenAI pads each delta, so that its length does not reveal the text. */
export function obfuscationOf(delta: string): string {
  return 'q7RkT2mXw9LbZ4vN'.slice(delta.length % 16);
}
