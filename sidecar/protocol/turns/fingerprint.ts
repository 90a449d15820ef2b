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

/** The first digit of a number, unless its label makes it a time that is left, or a measurement. */
const START = /\d(?<![\d.]\d)(?<!(?:\beta|ETA|[Rr]emaining|left|[Ll]atency|mean|median|p\d\d)\D{1,10}\d)/;
/** What follows that digit in a number that changes while nothing happens. Case matters: 5M is a size. */
const TICKING = anyOf(
  '',
  // Times of day; not parts of MAC or IPv6 addresses.
  /(?<!\w:\d)\d?:\d\d(?::\d\d(?:[.,]\d+)?|(?<=\bat \d\d?:\d\d))(?!:\w|\d)/,
  // Durations.
  /(?<!\w\d)(?:\d{0,9}[hm] ?\d){0,2}[\d.]{0,20}(?:[mh]| ?(?:[mµn]?s|sec(?:ond)?s?|min(?:ute)?s?))\b(?! left| remaining)/,
  // Numbers that are labelled as times or attempts.
  /(?<=(?:[Tt]ime|stamp|\bts|_at|At|\bnow|[Ee]lapsed|[Tt]ook|[Dd]uration|[Ww]aited|[Aa]ttempts?|[Rr]etr(?:y|ies)|\b[Pp]olls?)(?:_?(?:[Mm]?s|[Ss]ec(?:onds)?|[Cc]ount))?\W{1,5}\d)[\d.:]*/,
);
/** The end of a progress bar of tqdm, and the head of each output in Codex. */
const FRAMES = /\[\d\d:\d\d<[^\]]{1,40}\]|^Chunk ID: \w+/;
const CLOCKS = new RegExp(`${START.source}(?:${TICKING.source})|${FRAMES.source}`, 'g');

/** How long a call waits, which does not make it another call. */
const WAITS = /(?:sleep|timeout|delay)(?:_?m?s|_?seconds)?\W{1,4}[\d.]+/gi;
/** What belongs to one request rather than to what it asked for: its id, a login's nonce, a page's scripts. */
const REQUEST_IDS =
  /(?:(?:req(?:uest)?|trace|correlation|span|ray)[ _-]?id|[?&](?:state|nonce))\W{1,5}[\w:=/+-]+|\breq_\w+|<script[^<]*/gi;
/** What a failing program makes up: UUIDs, addresses in memory and temporary paths. */
const RANDOM = /\b(?:0x[\da-f]+|[\da-f]{8}[\w-]*)|[/\\](?:te?mp|var\/folders)[/\\][\w./\\-]+/gi;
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
  /\b(?<!\b(?:0|no|without) )(?:\w{0,40}(?:error|exception)|crash\w*|failed|fatal|denied|refused|rejected|forbidden|unauthori[sz]ed|unavailable|invalid|timed out|exceeded|too many|cannot|could not|unable to|not (?:found|allowed|permitted|complete)|no such|hook feedback|limit hit)\b(?!\W{1,3}0\b)/i;
/** JSON, or a line of a log. */
const RECORD = /^\s*(?:[{[]\s*["{]|\[?\d+[:-]\d)/;

/** A lookup that has its answer: this item is missing, or taken. */
const MISS = /not[ _-]?found|no such|n[o']t exist|\b404\b|no match|already|duplicate|taken|out of stock/i;
/** A search without a hit. */
const EMPTY = /^\[\]$|\bno (?:\w+ )?(?:results|matches|hits)\b|"(?:hits|results|items|matches)": ?\[\]/i;
/** An argument in plain words, such as a query. */
const PROSE = /"\p{L}+(?: \p{L}+){2,30}"/u;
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
export function fingerprintOf({ call: asked, text, isFailure }: CallResult): NewItem {
  const call = asked.replace(WAITS, '');
  const ends =
    text.length > 2 * END_LENGTH ? `${text.slice(0, END_LENGTH)}\n${text.slice(-END_LENGTH)}` : text;
  if (!isFailure && !readsAsFailure(text, ends)) return ofSuccess(call, text.replace(CLOCKS, ''));
  if (!MISS.test(ends) || MEANS.test(ends)) return ofFailure(call, text, BARRIER.test(ends));
  const same = crc32(withoutNoise(text), crc32(call));
  return { call: crc32(call), same, alike: same, failure: 0, wording: 0 };
}

function readsAsFailure(text: string, ends: string): boolean {
  if (FAILURE.test(ends) || text.includes('Traceback (most recent call last)')) return true;
  return text.length <= END_LENGTH && !RECORD.test(text) && FAILURE_WORDS.test(text);
}

/**
 * Alike are: empty searches in plain words, one long result of different calls, and results that differ only in numbers
 * if the call is such a search, or is long and repeated, as an edit.
 */
function ofSuccess(call: string, text: string): NewItem {
  const success = { call: crc32(call), same: crc32(text, crc32(call)), failure: 0, wording: 0 };
  const isLong = call.length > SHORT;
  const isSearch = !isLong && PROSE.test(call);
  if (isSearch && text.length <= SHORT && EMPTY.test(text)) return { ...success, alike: crc32('empty') };
  const isNumberless = isLong || (isSearch && text.length > SHORT);
  const rest = text.replace(isNumberless ? /\d+/g : REQUEST_IDS, '');
  return { ...success, alike: crc32(rest, rest.length > SHORT && !isLong ? 0 : crc32(call)) };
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
    call: crc32(call),
    same: crc32(cause, crc32(call)),
    alike: crc32(cause.replace(/\d+/g, '')),
    failure: cause.length < SHORT && !barsAll && cause.replace(NO_CAUSE, '') === '' ? 0 : crc32(cause),
    wording: crc32(barsAll ? call : phrases.join().replace(IDS, '').replace(/\d+/g, '')),
  };
}

function withoutNoise(text: string): string {
  return text.replace(CLOCKS, '').replace(REQUEST_IDS, '').replace(RANDOM, '');
}
