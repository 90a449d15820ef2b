// Generates conversations in no API's words: what the model answers, how its server writes that, and what the agent does.

import fc from 'fast-check';
import type { Fields } from '../../../../../examples/provider/fields.ts';

/** The arguments of a denied call are made of this, and nothing else has it. Its four bytes are in no checksum by chance. */
export const SECRET = '🔒';

/** `serial` is unique in the conversation. A part is written alike wherever it stands. */
export type AnswerPart = { readonly serial: number } & (
  | { readonly kind: 'thinking' | 'text'; readonly text: string }
  | {
      readonly kind: 'call';
      readonly tool: string;
      readonly args: Readonly<Record<string, string>>;
      readonly isDenied: boolean;
      /** It is the first call of its answer. */
      readonly isFirst: boolean;
    }
);

export type CallPart = Extract<AnswerPart, { kind: 'call' }>;
export type GivenAnswer = { readonly id: string; readonly parts: readonly AnswerPart[] };

/** How the server writes its answers. */
export type Style = {
  readonly isStream: boolean;
  /** One of `ApiRow.quirks`, or none. */
  readonly quirk: string | undefined;
  /** The characters in each fragment of a streamed text. */
  readonly fragment: number;
  readonly lineEnd: string;
  /** Requests and answers have fields that no API has today. */
  readonly hasUnknown: boolean;
};

export type GeneratedConversation = Style & {
  /** The policy has `hideRestrictedTools`. */
  readonly hides: boolean;
  readonly tools: readonly string[];
  /** The request names its tools in a second place. */
  readonly refers: boolean;
  /** The agent marks this tool for the cache, its system prompt and its last two messages. */
  readonly markedTool: string | undefined;
  /** An agent that keeps one text keeps the calls too, and drops the thinking. */
  readonly keeps: 'as it is' | 'as one text';
  /** Where the bytes of an answer are cut, in thousandths of its length; or at the end of the event there. */
  readonly cuts: readonly (readonly [place: number, isAtEnd: boolean])[];
  /** For each request of the agent, the model's answers. All but the last have calls, and only denied ones. */
  readonly turns: readonly (readonly GivenAnswer[])[];
};

/** `write_file` is denied by its arguments, `delete_*` by its name. */
export const TOOLS = ['read_file', 'write_file', 'delete_file', 'delete_folder'];

/** The first answer, and three follow-ups. */
const MAX_ANSWERS = 4;

const KINDS = ['text', 'thinking', 'delete_file', 'read_file', 'write_file', 'denied write_file'] as const;
type Kind = (typeof KINDS)[number];

const answers = fc
  .array(fc.constantFrom(...KINDS), { minLength: 1, maxLength: 5 })
  .chain((kinds) => fc.constantFrom<Kind[]>(kinds, ['thinking', ...kinds]))
  .map((kinds): Kind[] => (kinds.at(-1) === 'thinking' ? [...kinds, 'text'] : kinds));

export function conversations(quirks: readonly string[]): fc.Arbitrary<GeneratedConversation> {
  return fc.record(
    {
      turns: fc
        .array(fc.array(answers, { minLength: 1, maxLength: MAX_ANSWERS }), { minLength: 1, maxLength: 2 })
        .map(toTurns),
      isStream: fc.constantFrom(false, true, true),
      quirk: fc.constantFrom(undefined, ...quirks),
      fragment: fc.constantFrom(99, 7, 3),
      lineEnd: fc.constantFrom('\n', '\r\n', '\r'),
      hasUnknown: fc.boolean(),
      hides: fc.boolean(),
      tools: fc.shuffledSubarray(TOOLS, { minLength: TOOLS.length }),
      refers: fc.boolean(),
      markedTool: fc.constantFrom(undefined, ...TOOLS),
      keeps: fc.constantFrom('as it is', 'as one text'),
      cuts: fc.array(fc.tuple(fc.noBias(fc.nat(999)), fc.boolean()), { maxLength: 5 }),
    },
    { noNullPrototype: true },
  );
}

/** A last turn of plain text follows, so that every answer comes back in a request. */
export function toTurns(turns: readonly (readonly Kind[])[][]): GivenAnswer[][] {
  let serial = 0;
  const toAnswer = (kinds: readonly Kind[]): GivenAnswer => {
    const first = kinds.findIndex((kind) => kind !== 'text' && kind !== 'thinking');
    return { id: `answer${serial}`, parts: kinds.map((kind, at) => toPart(kind, serial++, at === first)) };
  };
  return [...turns, []].map((turn) => {
    const given = [...turn, ['text'] as const].slice(0, MAX_ANSWERS).map(toAnswer);
    const last = given.findIndex(({ parts }) => !isAllDenied(callsOf(parts)));
    return last < 0 ? given : given.slice(0, last + 1);
  });
}

function isAllDenied(calls: readonly CallPart[]): boolean {
  return calls.length > 0 && calls.every(({ isDenied }) => isDenied);
}

function toPart(kind: Kind, serial: number, isFirst: boolean): AnswerPart {
  if (kind === 'text' || kind === 'thinking') return { kind, serial, text: `${kind} ${serial}: "süß" }\\.` };
  const isDenied = kind === 'delete_file' || kind === 'denied write_file';
  const args = isDenied
    ? { path: SECRET.repeat(9), [SECRET]: SECRET }
    : { path: `süß/${serial}`, note: '"}\\' };
  return { kind: 'call', serial, tool: kind.replace('denied ', ''), args, isDenied, isFirst };
}

export function callsOf(parts: readonly AnswerPart[]): CallPart[] {
  return parts.filter((part) => part.kind === 'call');
}

/** A field that no API has today. Its value tells where it stood. */
export function unknown({ hasUnknown }: Style, place: string | number): Fields {
  return hasUnknown ? { novel: `novel-${place}-` } : {};
}

export function fragmentsOf(text: string, { fragment }: Style): string[] {
  return text.match(new RegExp(`.{1,${fragment}}`, 'gsu')) ?? [];
}
