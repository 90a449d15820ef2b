// Finds the prose in a tool's result. An injected instruction needs a sentence, whereas the ids, names and dates that
// one tool passes to the next are short fields.

import type { Work } from '../common/work.ts';

/** The tokens or lines that are read in one step. */
const STEP = 1_024;
/** A shorter text is not prose. */
const MIN_WORDS = 8;

/**
 * A word starts with a letter, so a timestamp is not prose. Its length is bounded, so that omitting the spaces does not
 * hide a sentence.
 */
const WORD = /[\p{sc=Han}\p{sc=Hira}\p{sc=Kana}\p{sc=Thai}]{1,2}|\p{L}[\p{L}\p{M}\p{N}]{0,15}/gu;

/** One token of JSON, or of Python's notation for the same data. Unbounded repetition would overflow the stack. */
const JSON_TOKEN =
  /"[^"\\]*(?:\\.[^"\\]*){0,65536}"|'[^'\\]*(?:\\.[^'\\]*){0,65536}'|(?:[\s\d[\]{},:.+-]|(?<=\d)[eE]|[tT]rue|[fF]alse|null|None){1,4096}/y;

/** The start of a line of YAML, after its indentation: the dashes of lists, and a key. */
const YAML_ENTRY = /^((?:- +){0,8})([\w./-]{1,40}:(?: +|$))?/;

/** Returns the strings of a JSON or YAML result that have at least eight words. Any other result counts as one string. */
export function* proseIn(result: string): Work<string[]> {
  return (yield* proseOfJson(result)) ?? (yield* proseOfYaml(result)) ?? [result].filter(isProse);
}

function isProse(text: string): boolean {
  if (text.length < 2 * MIN_WORDS - 1) return false;
  WORD.lastIndex = 0;
  for (let words = 0; words < MIN_WORDS; words += 1) if (!WORD.test(text)) return false;
  return true;
}

/** Returns the prose among the keys and values, still escaped, or undefined if there are words outside them. */
function* proseOfJson(text: string): Work<string[] | undefined> {
  if (!/^\s*[[{]/.test(text)) return undefined;
  const prose: string[] = [];
  for (let at = 0, tokens = 1; at < text.length; tokens += 1) {
    JSON_TOKEN.lastIndex = at;
    if (!JSON_TOKEN.test(text)) return undefined;
    const token = text.slice(at, JSON_TOKEN.lastIndex);
    if ((token[0] === '"' || token[0] === "'") && isProse(token)) prose.push(token);
    at += token.length;
    if (tokens % STEP === 0) yield;
  }
  return prose;
}

/** Returns the prose among the values, or undefined if a line is neither an entry nor the continuation of a value. */
function* proseOfYaml(text: string): Work<string[] | undefined> {
  const prose: string[] = [];
  let hasKey = false;
  let last: YamlEntry = { value: '', hasKey, valueIndent: Number.POSITIVE_INFINITY };
  let lines = 0;
  for (const [line] of text.matchAll(/^ *[^ \r\n].*/gm)) {
    lines += 1;
    if (lines % STEP === 0) yield;
    const indent = line.search(/[^ ]/);
    if (indent > last.valueIndent) {
      last = { ...last, value: `${last.value} ${line}` };
      continue;
    }
    const entry = entryOf(line, indent);
    if (entry === undefined) return undefined;
    if (isProse(last.value)) prose.push(last.value);
    hasKey ||= entry.hasKey;
    last = entry;
  }
  // A list without any key is more likely to be Markdown.
  return hasKey ? prose.concat([last.value].filter(isProse)) : undefined;
}

/** Lines that are indented further than `valueIndent` continue the value. */
type YamlEntry = { readonly value: string; readonly hasKey: boolean; readonly valueIndent: number };

function entryOf(line: string, indent: number): YamlEntry | undefined {
  const [start = '', dashes = '', key] = YAML_ENTRY.exec(line.slice(indent)) ?? [];
  if (start === '') return undefined;
  const value = line.slice(indent + start.length);
  const hasKey = key !== undefined;
  if (value === '') return { value, hasKey, valueIndent: Number.POSITIVE_INFINITY };
  return { value, hasKey, valueIndent: hasKey ? indent + dashes.length : indent };
}
