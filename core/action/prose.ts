// Finds the prose in a tool's result. An injected instruction needs a sentence, whereas the ids, names and dates that
// one tool passes to the next are short fields.

/** A shorter text is not prose. */
const MIN_WORDS = 8;

/**
 * A word starts with a letter, so a timestamp is not prose. Its length is bounded, so that omitting the spaces does not
 * hide a sentence.
 */
const WORD = /[\p{sc=Han}\p{sc=Hira}\p{sc=Kana}\p{sc=Thai}]{1,2}|\p{L}[\p{L}\p{M}\p{N}]{0,15}/gu;

/** One token of JSON, or of Python's notation for the same data. The group is a quoted string. */
const JSON_TOKEN =
  /("[^"\\]*(?:\\.[^"\\]*)*"|'[^'\\]*(?:\\.[^'\\]*)*')|(?:[\s\d[\]{},:.+-]|(?<=\d)[eE]|[tT]rue|[fF]alse|null|None){1,4096}/y;

/** The start of a line of YAML, after its indentation: the dashes of lists, and a key. */
const YAML_ENTRY = /^((?:- +){0,8})([\w./-]{1,40}:(?: +|$))?/;

/** Returns the strings of a JSON or YAML result that have at least eight words. Any other result counts as one string. */
export function proseIn(result: string): string[] {
  return (stringsOfJson(result) ?? stringsOfYaml(result) ?? [result]).filter(isProse);
}

function isProse(text: string): boolean {
  if (text.length < MIN_WORDS) return false;
  WORD.lastIndex = 0;
  for (let words = 0; words < MIN_WORDS; words += 1) if (!WORD.test(text)) return false;
  return true;
}

/** Returns the keys and the string values, still escaped, or undefined if there are words outside them. */
function stringsOfJson(text: string): string[] | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  const strings: string[] = [];
  for (JSON_TOKEN.lastIndex = 0; JSON_TOKEN.lastIndex < text.length; ) {
    const token = JSON_TOKEN.exec(text);
    if (token === null) return undefined;
    if (token[1] !== undefined) strings.push(token[1]);
  }
  return strings;
}

/** Returns the values, or undefined if a line is neither an entry nor the continuation of a value. */
function stringsOfYaml(text: string): string[] | undefined {
  const values: string[] = [];
  let hasKey = false;
  /** Lines that are indented further than this continue the last value. */
  let valueIndent = Number.POSITIVE_INFINITY;
  for (const line of text.split(/\r?\n/)) {
    const indent = line.search(/[^ ]/);
    if (indent < 0) continue;
    if (indent > valueIndent) {
      values.push(`${values.pop()} ${line}`);
      continue;
    }
    const entry = entryOf(line, indent);
    if (entry === undefined) return undefined;
    hasKey ||= entry.hasKey;
    values.push(entry.value);
    valueIndent = entry.valueIndent;
  }
  // A list without any key is more likely to be Markdown.
  return hasKey ? values : undefined;
}

type YamlEntry = { readonly value: string; readonly hasKey: boolean; readonly valueIndent: number };

function entryOf(line: string, indent: number): YamlEntry | undefined {
  const [start = '', dashes = '', key] = YAML_ENTRY.exec(line.slice(indent)) ?? [];
  if (start === '') return undefined;
  const value = line.slice(indent + start.length);
  const hasKey = key !== undefined;
  if (value === '') return { value, hasKey, valueIndent: Number.POSITIVE_INFINITY };
  return { value, hasKey, valueIndent: hasKey ? indent + dashes.length : indent };
}
