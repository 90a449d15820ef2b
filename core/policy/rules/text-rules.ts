// Finds strings that are well-formed but can never match, such as pasted typographic characters and names in the wrong
// case. It only reports them and never corrects them, so that a stored policy keeps its meaning.

import { CALL_KINDS } from '../../call/call.ts';
import { findOddity, toBareText } from '../../common/plain-text.ts';
import { isMap, mapOf } from '../../common/plain-value.ts';
import { BUILT_IN_NAMES, PROVIDER_NAMES } from '../../providers/names.ts';
import { type Finding, invalid, outdated, type Path, suspicious } from '../finding.ts';
import { hintFor, oneOf } from '../shape.ts';
import { isActionEntry } from '../tool-list.ts';
import { matchesGlob } from '../value/glob.ts';
import { MAX_SOURCE_LENGTH, textsIn, type WrittenText } from '../when/when.ts';

/** Model families whose names are all lowercase. Others, such as `Qwen/Qwen3-8B`, use mixed case. */
const LOWER_CASE_MODEL =
  /^\*?(?:(?:openai|anthropic|google)[/.])?(?:gpt|chatgpt|o\d|claude|opus|sonnet|haiku|gemini|grok|text-embedding|dall-e|whisper)/i;

/**
 * Maps a policy field to the call attribute that its strings are matched against. Fields not listed here are also
 * treated as names.
 */
const SUBJECTS: ReadonlyMap<unknown, string> = new Map([
  ['upstreams', 'upstream'],
  ['models', 'model'],
  ['replace', 'model'],
  ['with', 'model'],
  ['user', 'user'],
  ['session', 'session'],
  ['claim', 'claim'],
  ['tag', 'tag'],
  ['model', 'model'],
  ['upstream', 'upstream'],
]);

/**
 * Attributes that may contain arbitrary text, such as the apostrophe in O’Brien. `undefined` represents tool arguments.
 */
const FREE_SUBJECTS: ReadonlySet<string | undefined> = new Set([
  'user',
  'session',
  'claim',
  'tag',
  undefined,
]);

const MEANWHILE = 'until then it is matched exactly as written';

type Flaw = { readonly message: string; readonly isCertain: boolean };

/** Validates every string in a raw document, except purely descriptive ones. */
export function checkTexts({ apiVersion, metadata, spec }: Readonly<Record<string, unknown>>): Finding[] {
  const { name, namespace } = mapOf(metadata);
  return checkValue({ apiVersion, metadata: { name, namespace }, spec }, []);
}

function checkValue(value: unknown, path: Path): Finding[] {
  if (Array.isArray(value)) return value.flatMap((item, at) => checkValue(item, [...path, at]));
  if (isMap(value)) return Object.entries(value).flatMap(([key, item]) => checkValue(item, [...path, key]));
  if (typeof value !== 'string' || value.length > MAX_SOURCE_LENGTH) return [];
  const field = path.findLast((key) => typeof key === 'string');
  if (field === 'reason' || field === 'denialMessage') return [];
  if (field === 'when') return checkExpression(value, path);
  // A label key can be any word, including a field name such as `models`, so do not look it up in SUBJECTS.
  const subject = path.at(-2) === 'matchLabels' ? undefined : SUBJECTS.get(field?.replace(/:.*/, ''));
  return toFindings([findFlawInName(value, subject ?? 'name')], path);
}

/** Merges the flaws at one path into one finding, which is an error if any flaw is certain. */
function toFindings(found: readonly (Flaw | undefined)[], path: Path): Finding[] {
  const flaws = found.filter((flaw) => flaw !== undefined);
  if (flaws.length === 0) return [];
  const message = [...new Set(flaws.map((flaw) => flaw.message))].join('; it ');
  return [
    flaws.some(({ isCertain }) => isCertain) ? outdated(path, message, MEANWHILE) : suspicious(path, message),
  ];
}

function findFlawInName(text: string, subject: string): Flaw | undefined {
  const oddity = findOddity(text);
  const isQuoted = /^["'`].*["'`]$/.test(oddity?.plain ?? text);
  if (oddity === undefined && !isQuoted) return findWrongCase(text, subject);
  const bare = toBareText(text);
  const fix = bare === '' ? 'remove it' : `use "${bare}"`;
  return {
    message: `has ${oddity?.what ?? 'extra quotes'}, which must also appear in a name for it to match: ${fix}`,
    isCertain: isQuoted || !FREE_SUBJECTS.has(subject),
  };
}

function findWrongCase(glob: string, subject: string | undefined): Flaw | undefined {
  const lower = glob.toLowerCase();
  if (lower === glob) return undefined;
  const message = `contains uppercase letters, but ${subject} names are case-sensitive: use "${lower}"`;
  if (
    subject === 'upstream' &&
    (PROVIDER_NAMES.includes(lower) || BUILT_IN_NAMES.some((name) => matchesGlob(lower, name)))
  )
    // This is not a definite error, because the name could be a user-defined upstream. That applies to names such as
    // `A*`, `LlamaCpp` and `ChatGPT`, and to names in the catalog.
    return {
      message,
      isCertain: BUILT_IN_NAMES.includes(lower.replaceAll('*', '')) && !/llamacpp|chatgpt/.test(lower),
    };
  // Not a certain error, because an Azure deployment can have any name.
  return subject === 'model' && LOWER_CASE_MODEL.test(glob) ? { message, isCertain: false } : undefined;
}

function checkExpression(source: string, path: Path): Finding[] {
  const oddity = findOddity(source);
  // Avoids parsing most expressions a second time.
  if (oddity === undefined && !/kind|method|upstream|model|action:/i.test(source)) return [];
  const texts = textsIn(source);
  if (texts !== undefined)
    return toFindings(
      texts.map((text) => findFlawInText(text, source)),
      path,
    );
  if (oddity === undefined || textsIn(oddity.plain) === undefined) return [];
  return [invalid(path, `has ${oddity.what}: use ${oddity.plain}`)];
}

function findFlawInText({ text, attribute, isWhole }: WrittenText, source: string): Flaw | undefined {
  // An escaped character is assumed to be intentional.
  const oddity = source.includes(text) ? findOddity(text) : undefined;
  if (oddity !== undefined) {
    const isFree = FREE_SUBJECTS.has(attribute);
    const plain = JSON.stringify(isFree ? oddity.plain : toBareText(text));
    return {
      message: `has ${oddity.what} in a string: use ${plain}, or a \\u escape if the character is intentional`,
      isCertain: !isFree,
    };
  }
  if (attribute === 'tool' && isActionEntry(text))
    return {
      message: `contains "${text}", but call.tool is never an action: list it in tools`,
      isCertain: true,
    };
  if (attribute === 'kind') return findWrongKind(text, isWhole);
  if (attribute !== 'method' || text === text.toUpperCase()) return findWrongCase(text, attribute);
  return {
    message: `contains "${text}", but HTTP methods are uppercase: use "${text.toUpperCase()}"`,
    isCertain: true,
  };
}

function findWrongKind(text: string, isWhole: boolean): Flaw | undefined {
  if (text === '' || CALL_KINDS.some((kind) => (isWhole ? kind === text : kind.includes(text))))
    return undefined;
  const message = `contains "${text}", but call.kind must be ${oneOf(CALL_KINDS)}${hintFor(CALL_KINDS, text)}`;
  return { message, isCertain: true };
}
