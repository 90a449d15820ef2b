// Reduces a call and its result to the hashes by which the rule "nothing new" compares them. A success keeps all but
// its clocks, so a new id is progress. A failure also loses its ids, its paths and what it quotes of the call.
//
// Every expression takes linear time: a repeat is bounded, or is tried once for each run of its characters.

import { crc32 } from 'node:zlib';
import type { NewItem } from '../../../core/runaways/conversation.ts';

export type CallResult = {
  /** The tool and its arguments; for a message, what the model said before it. */
  readonly call: string;
  readonly text: string;
  /** The API's own flag. Without it, the text decides. */
  readonly isFailure: boolean;
};

const anyOf = (flags: string, ...parts: RegExp[]): RegExp =>
  new RegExp(parts.map(({ source }) => source).join('|'), flags);

/** What changes while nothing happens. */
const CLOCKS = anyOf(
  'gi',
  // Times of day; not parts of MAC or IPv6 addresses.
  /\d(?<![\d.]\d|\w:\d)\d?:\d\d(?::\d\d(?:[.,]\d+)?|(?<=\bat \d\d?:\d\d))(?!:\w|\d)/,
  // Durations; not a time that is left, nor a measurement.
  /\d(?<![\w.]\d)(?=[\d.]{0,20} ?[mµnsh])(?<!(?:eta|remaining|latency|mean|median|p\d\d)\W{1,4}\d)(?:\d{0,9}[hm] ?\d){0,2}[\d.]{0,20} ?(?:[mµn]?s|m|h|sec(?:ond)?s?|min(?:ute)?s?)\b(?! left| remaining)/,
  // Numbers that are labelled as times or attempts.
  /\d(?<=\W\d)(?<=(?:time|stamp|\bts|_at|\bnow|elapsed|took|duration|waited|attempts?|retry|retries|\bpolls?)(?:_?(?:m?s|sec|seconds|count))?\W{1,5}\d)[\d.:]*/,
  // The end of a progress bar of tqdm, and the head of each output in Codex.
  /\[\d\d:\d\d<[^\]]{1,40}\]|^Chunk ID: \w+/,
);

/** Ids that name the request rather than what it asked for. */
const REQUEST_IDS = /(?:req(?:uest)?|trace|correlation|span|ray)[ _-]?id\W{1,5}[\w:=/+-]+|\breq_\w+/gi;
/** What a failing program makes up: UUIDs, addresses in memory and temporary paths. */
const RANDOM = /\b(?:0x[\da-f]+|[\da-f]{8}[\da-f-]*)|[/\\](?:te?mp|var\/folders)[/\\][\w./\\-]+/gi;
/** Whatever has an id's label, and paths, addresses and words with digits. Amounts and small numbers remain. */
const IDS = anyOf(
  'gi',
  /\d(?<=(?:id|ref|reference|line|column|position|port|job|run|build|retry.after)\W{1,4}\d|[#[]\d)\d*/,
  /[ _"](?:id|ref|reference)[:="\\][:="\\ ]{0,4}[\w-]+/,
  /(?<![\w./\\@:-])(?=[\w:-]*(?:\d|[./\\@]\w))(?![\d./]+(?:%| of | [a-z]+(?:s|ing)\b)|\d{1,3}(?:[./]\d+)?(?![./:-]?\w))[\w./\\@:-]+/,
);

/** How frameworks, shells, HTTP clients and test runners report a failure, near an end of the text. */
const FAILURE = anyOf(
  'i',
  /^\W{0,4}(?:an |tool[ _]\w{0,9}|mcp )?(?:[\w.]{0,60}(?:error|exception)|fatal|panic|failed|rate_limited)\b(?!\W{1,4}(?:null|none|false|0)\b|\W{1,3}""|[ _-](?:rate|count|log))/,
  /(?:exit(?:ed)?(?: with)?(?: exit)?[ _]?(?:code|status)?|return[ _]?code)\W{1,5}[1-9]/,
  /(?:\bHTTP[/\d.]{0,4}|status[ _]?(?:code)?)\W{1,5}[45]\d\d\b|^[45]\d\d [a-z]+ ?[a-z]*(?::|$)/,
  /["'](?:(?:ok|success)\W{2,4}false|is_?error\W{2,4}true|status\W{3,6}(?:error|fail))/,
  /["']error(?:s|_?code|_?message)?\\?["']: ?[[{\\"'\s]{1,20}[a-z]/,
  /\n\s{1,8}at \S{1,200} ?\(.{1,200}:\d+\)|npm (?:ERR!|error)|\b(?<![a-z] )[1-9]\d{0,5} fail(?:ed|ing)\b|\b(?:build|tests?) fail/,
);
/** These words make a failure only of a short text that is no record. */
const FAILURE_WORDS =
  /\b(?<!\b(?:0|no|without) )(?:\w{0,40}(?:error|exception)|failed|fatal|denied|refused|rejected|forbidden|unauthori[sz]ed|unavailable|invalid|timed out|exceeded|too many|cannot|could not|unable to|not (?:found|allowed|permitted|complete)|no such|hook feedback|limit hit)\b(?!\W{1,3}0\b)/i;
/** JSON, or a line of a log. */
const RECORD = /^\s*(?:[{[]\s*["{]|\[?\d+[:-]\d)/;

/** A lookup that has its answer: this item is missing, or taken. */
const MISS = /not[ _-]?found|no such|n[o']t exist|\b404\b|no match|already|duplicate|taken|out of stock/i;
/** What an agent works with, and does not look up. */
const MEANS =
  /command|module|\bfile|director|string|replace|\btable|column|relation\b|repository|element|\btool\b/i;
/** A failure that no other item would avoid, unless it names the item. */
const BARRIER =
  /denied|forbidden|unauth|credential|api.key|token|quota|rate.?limit|too many|no space|unavailable|internal|\b(?:40[13]|429|50[023])\b/i;
/** The words of a failure that gives no cause, as of `grep` without a match. */
const NO_CAUSE =
  /error|command|process|failed|exit(?:ed)?|with|return|code|status|std(?:out|err)|output|\d/gi;

const END_LENGTH = 400;
/** The longest text that different calls or results are expected to share, as "ok" or the arguments of a poll. */
const SHORT = 200;
/** The most parts of a call that are searched for in its failure. */
const MAX_QUOTES = 32;

/** Takes time in proportion to both lengths, so the caller shortens long texts. */
export function fingerprintOf({ call, text, isFailure }: CallResult): NewItem {
  const ends =
    text.length > 2 * END_LENGTH ? `${text.slice(0, END_LENGTH)}\n${text.slice(-END_LENGTH)}` : text;
  if (!isFailure && !readsAsFailure(text, ends)) return ofSuccess(call, text.replace(CLOCKS, ''));
  if (!MISS.test(ends) || MEANS.test(ends)) return ofFailure(call, text, BARRIER.test(ends));
  const same = crc32(withoutNoise(text), crc32(call));
  return { same, alike: same, failure: 0, wording: 0 };
}

function readsAsFailure(text: string, ends: string): boolean {
  if (FAILURE.test(ends) || text.includes('Traceback (most recent call last)')) return true;
  return text.length <= END_LENGTH && !RECORD.test(text) && FAILURE_WORDS.test(text);
}

/** Alike are: one long result of different calls, and results of one long call, such as an edit, that differ in numbers. */
function ofSuccess(call: string, text: string): NewItem {
  const isLongCall = call.length > SHORT;
  const rest = text.replace(isLongCall ? /\d+/g : REQUEST_IDS, '');
  const alike = crc32(rest, rest.length > SHORT && !isLongCall ? 0 : crc32(call));
  return { same: crc32(text, crc32(call)), alike, failure: 0, wording: 0 };
}

function ofFailure(call: string, text: string, isBarrier: boolean): NewItem {
  // Arguments of three words or more are wording. Shorter ones name an item.
  const phrases = call.split(/\\.|["\n]/).filter((part) => /\S \S+ \S/.test(part));
  const unquoted = phrases.slice(0, MAX_QUOTES).reduce((rest, phrase) => rest.replaceAll(phrase, ''), text);
  const cause = withoutNoise(unquoted)
    .replace(IDS, '')
    .replace(/[\s!-/:-@[-`{-~]+/g, '');
  const isNamed = (id: string): boolean => id.length > 3 && text.includes(id);
  const barsAll = isBarrier && !call.match(IDS)?.slice(0, MAX_QUOTES).some(isNamed);
  return {
    same: crc32(cause, crc32(call)),
    alike: crc32(cause.replace(/\d+/g, '')),
    failure: cause.length < SHORT && !barsAll && cause.replace(NO_CAUSE, '') === '' ? 0 : crc32(cause),
    wording: crc32(barsAll ? call : phrases.join().replace(IDS, '').replace(/\d+/g, '')),
  };
}

function withoutNoise(text: string): string {
  return text.replace(CLOCKS, '').replace(REQUEST_IDS, '').replace(RANDOM, '');
}
