// Reduces a call and its result to hashes. The "nothing new" rule compares these hashes to detect an agent that makes
// no progress. For a success, only time values are ignored, so a new id counts as progress. For a failure, ids, paths
// and text echoed from the call are ignored too.
//
// Every regular expression runs in linear time: each repetition is bounded, or is tried once per run of its characters.

import { crc32 } from 'node:zlib';
import type { NewItem } from '../../../core/runaways/conversation.ts';

export type CallResult = {
  /** The tool name and arguments. If the result is a message, this is the model's preceding text. */
  readonly call: string;
  readonly text: string;
  /** The API's own error flag. If it is not set, failure is inferred from the text. */
  readonly isFailure: boolean;
};

const anyOf = (flags: string, ...parts: RegExp[]): RegExp =>
  new RegExp(parts.map(({ source }) => source).join('|'), flags);

/** Matches the first digit of a number, unless it is labelled as a remaining time or a measurement. */
const START = /\d(?<![\d.]\d)(?<!(?:\beta|ETA|[Rr]emaining|left|[Ll]atency|mean|median|p\d\d)\D{1,10}\d)/;
/**
 * Matches the rest of a number that changes even without progress, such as a time. It is case-sensitive, because 5M is
 * a size and 5m is a duration.
 */
const TICKING = anyOf(
  '',
  // Times of day; not parts of MAC or IPv6 addresses.
  /(?<!\w:\d)\d?:\d\d(?::\d\d(?:[.,]\d+)?|(?<=\bat \d\d?:\d\d))(?!:\w|\d)/,
  // Durations.
  /(?<!\w\d)(?:\d{0,9}[hm] ?\d){0,2}[\d.]{0,20}(?:[mh]| ?(?:[mµn]?s|sec(?:ond)?s?|min(?:ute)?s?))\b(?! left| remaining)/,
  // Numbers that are labelled as times or attempts.
  /(?<=(?:[Tt]ime|stamp|\bts|_at|At|\bnow|[Ee]lapsed|[Tt]ook|[Dd]uration|[Ww]aited|"seconds|[Aa]ttempts?|[Rr]etr(?:y|ies)|\b[Pp]olls?)(?:_?(?:[Mm]?s|[Ss]ec(?:onds)?|[Cc]ount))?\W{1,5}\d)[\d.:]*/,
);
/** The end of a tqdm progress bar, and the header of a finished command's output in Codex. */
const FRAMES = /\[\d\d:\d\d<[^\]]{1,40}\]|^Chunk ID: \w+(?!\w|\n.*\nProcess running)/;
const CLOCKS = new RegExp(`${START.source}(?:${TICKING.source})|${FRAMES.source}`, 'g');

/** Wait times and attempt counts, which do not make a call distinct. */
const WAITS = /(?:sleep|timeout|delay|attempt)(?:_?m?s|_?seconds)?\W{1,4}[\d.]+/gi;
/** Per-request values that are unrelated to the result, such as a request id or a login nonce. */
const REQUEST_IDS =
  /(?:(?:req(?:uest)?|trace|correlation|span|ray|chunk)[ _-]?id|[?&](?:state|nonce))\W{1,5}[\w:=/+-]+|\breq_\w+/gi;
const SCRIPTS = /<script[^<]*/g;
const NUMBERS = /\d[\d.:-]*/g;
/** Random values in failure output: UUIDs, memory addresses and temporary paths. */
const RANDOM = /\b(?:0x[\da-f]+|[\da-f]{8}[\w-]*)|[/\\](?:te?mp|var\/folders)[/\\][\w./\\-]+/gi;
const NOISE = [CLOCKS, SCRIPTS, REQUEST_IDS, RANDOM];
/** Matches labelled ids, paths, addresses and words that contain digits. Amounts and small numbers do not match. */
const IDS = anyOf(
  'gi',
  /\d(?<=(?:id|ref|reference|line|column|position|port|job|run|build|retry.after)\W{1,4}\d|[#[]\d)[\w-]*/,
  /[ _"](?:id|ref|reference)[:="\\][:="\\ ]{0,4}[\w-]+/,
  /(?<![\w./\\@:-])(?=[\w:-]*(?:\d|[./\\@]\w))(?![\d./]+(?:%| of | [a-z]+(?:s|ing)\b)|\d{1,3}(?:[./]\d+)?(?![./:-]?\w))[\w./\\@:-]+/,
);

/**
 * Matches the failure messages of frameworks, shells, HTTP clients, test runners and Flyball. They appear near the
 * start or end of the text.
 */
const FAILURE = anyOf(
  'i',
  /^\W{0,4}(?:an |tool[ _]\w{0,9}|mcp )?(?:[\w.]{0,60}(?:error|exception)|fatal|panic|failed|rate_limited)\b(?!\W{1,4}(?:null|none|false|0)\b|\W{1,3}""|[ _-](?:rate|count|log))/,
  /(?:exit(?:ed)?(?: with)?(?: exit)?[ _]?(?:code|status)?|return[ _]?code)\W{1,5}[1-9]/,
  /(?:\bHTTP[/\d.]{0,4}|status[ _]?(?:code)?)\W{1,5}[45]\d\d\b|^[45]\d\d [a-z]+ ?[a-z]*(?::|$)/,
  /["'](?:(?:ok|success)\W{2,4}false|is_?error\W{2,4}true|status\W{3,6}(?:error|fail))| executed=false\]/,
  /["']error(?:s|_?code|_?message)?\\?["']: ?[[{\\"'\s]{1,20}[a-z]/,
  /\n\s{1,8}at .{1,200}:\d+\)|npm (?:ERR!|error)|\b(?<![a-z] )[1-9]\d{0,5} fail(?:ed|ing)\b|\b(?:build|tests?) fail/,
);
/** These words indicate a failure only in short text that does not match RECORD. */
const FAILURE_WORDS =
  /\b(?<!\b(?:0|no|without) )(?:\w{0,40}(?:error|exception)|crash\w*|failed|fatal|denied|refused|rejected|forbidden|unauthori[sz]ed|unavailable|invalid|timed out|exceeded|too many|bad (?:gateway|request)|cannot|could not|unable to|not (?:found|allowed|permitted|complete)|no such|hook feedback|limit hit)\b(?!(?: \w+:)?\W{1,3}0\b)/i;
/** Matches JSON or a log line. */
const RECORD = /^\s*(?:[{[]\s*["{]|\[?\d+[:-]\d)/;

/** A conclusive lookup result: the item is missing or already exists. */
const MISS = /not[ _-]?found|no such|n[o']t exist|\b404\b|no match|already|duplicate|taken|out of stock/i;
/** A natural-language search query. */
const SEARCH = /(?:search|query|question|"q")[^{]{0,40}"[\p{L}\d'-]+(?: [\p{L}\d'?-]+){1,30}"/u;
/** Matches words that refer to an agent's dependencies, rather than to an item that the agent is looking up. */
const DEPENDENCY_WORDS =
  /command|module|\bfile|director|string|replace|\btable|column|relation\b|repository|element|\btool\b/i;
/** Matches failures that would also occur with a different item. This does not apply if the message names the item. */
const BARRIER =
  /denied|forbidden|unauth|credential|api.key|token|quota|rate.?limit|too many|no space|unavailable|internal|\b(?:40[13]|429|50[023])\b/i;
/** Matches the words of a failure message that states no cause, such as when `grep` finds no match. */
const NO_CAUSE =
  /error|command|process|failed|exit(?:ed)?|with|return|code|status|std(?:out|err)|output|\d/gi;

/**
 * Times and request ids are recognized only within this many characters of either end of a successful result. So a
 * timestamp that changes in the middle of a long log makes the result count as new.
 */
const END_LENGTH = 400;
/**
 * Text up to this length may repeat across unrelated calls or results. Examples are "ok" and the arguments of a poll.
 */
const SHORT = 200;
/** Maximum number of call fragments that are searched for in the call's failure message. */
const MAX_QUOTES = 32;

/** Runs in time proportional to both lengths, so the caller must shorten long inputs. */
export function fingerprintOf({ call: rawCall, text, isFailure }: CallResult): NewItem {
  const call = rawCall.replace(WAITS, '');
  const [head, , tail] = partsOf(text);
  const ends = `${head}\n${tail}`.trimEnd();
  const item = {
    call: crc32(without(call.slice(0, SHORT), RANDOM, NUMBERS)),
    failure: 0,
    wording: 0,
    lines: 0,
  };
  if (!isFailure && !readsAsFailure(text, ends)) return { ...item, ...fingerprintSuccess(call, text, ends) };
  if (!MISS.test(ends) || DEPENDENCY_WORDS.test(ends))
    return { ...item, ...fingerprintFailure(call, text, BARRIER.test(ends)) };
  // A lookup result is a single line or JSON. Longer output may come from a program that fails regardless of its input.
  const plain = without(text, ...NOISE);
  const same = crc32(plain, crc32(call));
  return { ...item, same, alike: /^[^{].*\n/.test(ends) ? crc32(without(plain, NUMBERS)) : same };
}

function readsAsFailure(text: string, ends: string): boolean {
  if (FAILURE.test(ends) || text.includes('Traceback (most recent call last)')) return true;
  return text.length <= END_LENGTH && !RECORD.test(text) && FAILURE_WORDS.test(text);
}

/**
 * Fingerprints a successful result. Results that differ only in numbers count as similar if they come from searches or
 * from the same long call. Identical long results also count as similar, even if they come from different calls.
 */
function fingerprintSuccess(call: string, result: string, ends: string): Pick<NewItem, 'same' | 'alike'> {
  const text = withoutAtEnds(result, CLOCKS);
  const isLong = call.length > SHORT;
  // If the result only echoes an edit, a larger line count is not new information.
  const isEdit = isLong && text.includes(' lines') && phrasesOf(call).some((phrase) => text.includes(phrase));
  const same = crc32(isEdit ? withoutAtEnds(text, /\b\d+ (?:more )?lines/g) : text, crc32(call));
  if (!isLong && SEARCH.test(call)) {
    const hits = without(ends, ...phrasesOf(call), NUMBERS);
    return { same, alike: crc32(hits.slice(0, SHORT) + hits.slice(-SHORT)) };
  }
  const rest = withoutAtEnds(without(text, SCRIPTS), isLong ? NUMBERS : REQUEST_IDS);
  return { same, alike: crc32(rest, rest.length > SHORT && !isLong ? 0 : crc32(call)) };
}

function fingerprintFailure(call: string, text: string, isBarrier: boolean): Omit<NewItem, 'call'> {
  const phrases = phrasesOf(call);
  const cause = without(text, ...phrases, ...NOISE, IDS, /[\s!-/:-@[-`{-~]+/g);
  const isNamed = (id: string): boolean => id.length > 3 && text.includes(id);
  const barsAll = isBarrier && !call.match(IDS)?.slice(0, MAX_QUOTES).some(isNamed);
  return {
    same: crc32(cause, crc32(call)),
    alike: crc32(without(cause, NUMBERS)),
    failure: cause.length < SHORT && !barsAll && without(cause, NO_CAUSE) === '' ? 0 : crc32(cause),
    wording: crc32(barsAll ? call : without(phrases.join(), IDS, NUMBERS)),
    lines: crc32(text.match(/\bline \d+/gi)?.join() ?? ''),
  };
}

/** Returns the free-text arguments, which have three or more words. Shorter ones identify an item. */
function phrasesOf(call: string): string[] {
  const parts = call.split(/\\.|["\n]/);
  return parts.filter((part) => /\S \S+ \S/.test(part)).slice(0, MAX_QUOTES);
}

function partsOf(text: string): [head: string, middle: string, tail: string] {
  if (text.length <= 2 * END_LENGTH) return [text, '', ''];
  return [text.slice(0, END_LENGTH), text.slice(END_LENGTH, -END_LENGTH), text.slice(-END_LENGTH)];
}

/** Strips noise only from the start and end of the text, to bound the cost for successes, which are the common case. */
function withoutAtEnds(text: string, noise: RegExp): string {
  const [head, middle, tail] = partsOf(text);
  return without(head, noise) + middle + without(tail, noise);
}

function without(text: string, ...parts: (RegExp | string)[]): string {
  return parts.reduce<string>((rest, part) => rest.replaceAll(part, ''), text);
}
