// Generates API-neutral conversations: the model's responses, how the server serializes them, and the agent's
// behaviour.

import * as fc from 'fast-check';
import type { Fields } from '../../../../../examples/provider/fields.ts';

/**
 * A marker that appears only in the arguments of denied calls. At four bytes, it will not occur in a checksum by
 * chance.
 */
export const SECRET = '🔒';

/** The policy's `denialMessage`. JSON and regular expressions both need escapes for it. */
export const MESSAGE = 'Das geht nicht [leider]: "$&" \\ 抱歉 (1.5)';

/** `serial` is unique in the conversation. A part's serialization does not depend on its position. */
export type AnswerPart = { readonly serial: number } & (
  | { readonly kind: 'thinking' | 'text'; readonly text: string }
  | {
      readonly kind: 'call';
      readonly tool: string;
      readonly args: Readonly<Record<string, string>>;
      readonly isDenied: boolean;
      /** Whether this is the first call in its response. */
      readonly isFirst: boolean;
    }
);

export type CallPart = Extract<AnswerPart, { kind: 'call' }>;
export type GivenAnswer = { readonly id: string; readonly parts: readonly AnswerPart[] };

/** How the server serializes responses. */
export type Style = {
  readonly isStream: boolean;
  /** One of `ApiRow.quirks`, or none. */
  readonly quirk: string | undefined;
  /** The number of characters in each fragment of streamed text. */
  readonly fragment: number;
  readonly lineEnd: string;
  /** Whether requests and responses include unknown fields. */
  readonly hasUnknown: boolean;
};

export type GeneratedConversation = Style & {
  /** Whether the policy sets `hideRestrictedTools`. */
  readonly hides: boolean;
  /** Whether the policy sets `denialMessage`. */
  readonly hasMessage: boolean;
  readonly tools: readonly string[];
  /** Whether the request also references its tools outside the tool list. */
  readonly refers: boolean;
  /** The tool that the agent marks for caching, along with its system prompt and last two messages. */
  readonly markedTool: string | undefined;
  /** How the agent stores a response. With 'as one text', it keeps the calls but drops the thinking. */
  readonly keeps: 'as it is' | 'as one text';
  /** Where a response is split, in thousandths of its length. `isAtEnd` moves the split to the end of that event. */
  readonly cuts: readonly (readonly [place: number, isAtEnd: boolean])[];
  /** Whether the conversation begins with a loop, which gets a runaway note with the first of `turns`. */
  readonly loops: boolean;
  /** The index in `turns` from which the budget is nearly spent, or undefined if it never is. */
  readonly poorFrom: number | undefined;
  /** The model's responses to each agent request. All but the last contain calls, all of which are denied. */
  readonly turns: readonly (readonly GivenAnswer[])[];
};

/** `write_file` is denied by its arguments, `delete_*` by its name. */
export const TOOLS = ['read_file', 'write_file', 'delete_file', 'delete_folder'];

/** A streamed conversation with no special features, and no turns yet. */
export const PLAIN_STREAM: GeneratedConversation = {
  turns: [],
  isStream: true,
  quirk: undefined,
  fragment: 99,
  lineEnd: '\n',
  hasUnknown: false,
  hides: false,
  hasMessage: false,
  tools: TOOLS,
  refers: false,
  markedTool: undefined,
  keeps: 'as it is',
  cuts: [],
  loops: false,
  poorFrom: undefined,
};

/** The first response, and three follow-ups. */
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
      hasMessage: fc.boolean(),
      tools: fc.shuffledSubarray(TOOLS, { minLength: TOOLS.length }),
      refers: fc.boolean(),
      markedTool: fc.constantFrom(undefined, ...TOOLS),
      keeps: fc.constantFrom('as it is', 'as one text'),
      loops: fc.noBias(fc.nat(9)).map((tenth) => tenth === 9),
      poorFrom: fc.constantFrom(undefined, undefined, 0, 1),
      cuts: fc.array(fc.tuple(fc.noBias(fc.nat(999)), fc.boolean()), { maxLength: 5 }),
    },
    { noNullPrototype: true },
  );
}

/** Appends a final plain-text turn, so that every response is sent back in a request. */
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

/** Five turns in which the model makes the same call. */
export const LOOP: readonly GivenAnswer[][] = [900, 901, 902, 903, 904].map((serial) => [
  {
    id: `answer${serial}`,
    parts: [
      { kind: 'call', serial, tool: 'read_file', args: { path: 'log' }, isDenied: false, isFirst: true },
    ],
  },
]);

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

/** An unknown field whose value identifies its original position. */
export function unknown({ hasUnknown }: Style, place: string | number): Fields {
  return hasUnknown ? { novel: `novel-${place}-` } : {};
}

export function fragmentsOf(text: string, { fragment }: Style): string[] {
  return text.match(new RegExp(`.{1,${fragment}}`, 'gsu')) ?? [];
}
