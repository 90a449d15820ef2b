// Finds mail addresses, account numbers and hosts in text. Each is returned in a normal form, so that equal addresses
// are equal strings. Every pattern starts at the beginning of a word or has a bounded length, so the time is linear.

import { accountsInText } from './accounts.ts';

/** Every runtime has this pure function, but the types of `core/` include no runtime. */
declare const URL: { parse(text: string): { readonly hostname: string } | null };

const LETTER = String.raw`\p{L}\p{N}\p{M}`;
const LABEL = `[${LETTER}_%-]+`;
const DOTTED = `${LABEL}(?:[.\u3002]${LABEL}){1,127}`;
const LOCAL_PART = `[${LETTER}._%+'-]`;

const UNSPACED = String.raw`[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}\p{sc=Thai}]`;

const MAIL = new RegExp(`(?<!${LOCAL_PART})(${LOCAL_PART}+)@(${DOTTED})`, 'gu');
/** The characters of an unquoted local part in RFC 5322. In running text, most of them are punctuation instead. */
const ATOM = `[${LETTER}.!#$%&'*+/=?^_\`{|}~-]`;
const QUOTED = String.raw`"(?:[^"\\\n]|\\.){0,64}"`;
const RECIPIENT = new RegExp(`(${QUOTED}|(?<!${ATOM})${ATOM}+)@(${DOTTED})`, 'gu');
const DOTTED_NAME = new RegExp(`(?<![${LETTER}_%-])${DOTTED}`, 'gu');
/**
 * Captures the authority. A backslash does not end it, because curl reads `a.com\@b.com` as the host `b.com`. After a
 * web scheme, the URL standard accepts any slashes and backslashes.
 */
const URL_AUTHORITY =
  /(?:(?<=[a-z\d])(?<!file):\/\/+|(?<=\b(?:http|ws)s?):[/\\]+)([^\s/\\?#"<>`][^\s/?#"<>`]*(?<!:))/gi;
const HOST = new RegExp(String.raw`^(?:\[[\da-f:.]+\]|[${LETTER}_%.\u3002$\{-]+)`, 'iu');
/**
 * Matches what ends a word like a space: an escape such as `\n` in JSON or code, Markdown's closing underscore, and the
 * edge of a script that puts no space around an address.
 */
const WORD_BREAK = new RegExp(
  String.raw`\\[nrt]|_(?![\w.@-])|(?<=${UNSPACED})(?=\w)|(?<=\w)(?=\u3002?${UNSPACED}[^@.]|\u3002?${UNSPACED}$)`,
  'gu',
);
/** A longer name is not normalized, because encoding it may take quadratic time. */
const MAX_HOST_LENGTH = 255;
const OCTET = String.raw`(?:25[0-5]|2[0-4]\d|[01]?\d?\d)`;
const IPV4 = new RegExp(String.raw`^${OCTET}(?:\.${OCTET}){3}$`);
/** Matches what precedes a version with four parts, as in `Version="1.0.0.0"` and in a browser's user agent. */
const BEFORE_VERSION = /(?:version["']?[ :=(>]{1,3}["']?|\b(?:chrome|edg|opr)\/)$/i;

/** A host on the caller's own machine, in its normal form. */
const LOOPBACK = /^(?:(?:[\w.-]+\.)?localhost|127(?:\.\d+){3}|0\.0\.0\.0|\[::1?\])$/;

/** The link and the mail addresses with which coding agents sign their work. They belong to the agents' vendors. */
const SIGNATURE =
  /\[Claude Code\]\(https:\/\/claude\.(?:com\/claude-code|ai\/code)\)|<(?:noreply@(?:anthropic|openai)|cursoragent@cursor)\.com>/g;

// These patterns show that a dotted name is code: an import, a pinned version, a call, or a well-known namespace.
const BEFORE_CODE = /(?:\b(?:import|using|package|namespace) |[=~<>]=)$/;
const AFTER_CODE = /^(?:\(| import )/;
const LIBRARY_NAMESPACE = /^(?:javax?|kotlin|scala|scipy|system)\.(?:io|net)$|\.(?:kubernetes|k8s)\.io$/;
/** How much text around a name is compared with those patterns. */
const CONTEXT_LENGTH = 12;

/**
 * The top-level domains that make a dotted name a host wherever it stands. Most others also end file names and
 * properties, as in `main.py` and `user.name`.
 */
const EVIDENT_DOMAINS =
  'com net org edu gov io ai co biz xyz online onion eu us uk de fr nl ch ru cn jp kr br au tk'.split(' ');

/** Further top-level domains that count before a slash. Accepting all would make `rect.width/2` a host. */
const LINK_ENDING =
  /\.(?:app|dev|info|site|shop|link|cloud|page|test|ly|me|gg|tv|to|cc|ca|it|es|in|pl|se|be|at)$/i;

/** The kind of string being searched. In a `destination`, every dotted name is a host. */
type TextKind = 'prose' | 'destination';

/** Returns the mail addresses, hosts and IBANs in a string, except loopback hosts and signatures. They may repeat. */
export function addressesInText(signed: string, kind: TextKind): string[] {
  const written = signed.replaceAll(SIGNATURE, ' ');
  const text = written.replaceAll(WORD_BREAK, ' ');
  const found = accountsInText(text);
  for (const [, authority = ''] of written.matchAll(URL_AUTHORITY)) found.push(...hostsOf(authority));
  // Each step removes what it has found, so that the domain of a mail address is not also read as a host.
  const rest = text
    .replaceAll(URL_AUTHORITY, (_, authority: string) => ` ${/[,;|&'()].*/.exec(authority)?.[0] ?? ''}`)
    .replaceAll(MAIL, (whole, local: string, domain: string) => {
      // Neither a version (`react@18.2`) nor a decorator in a patch (`+@pytest.fixture`) is a mail address.
      if (/^[+'-]+$/.test(local) || !hasTopLevelDomain(domain)) return whole;
      found.push(`${local.replace(/^['.]+/, '')}@${domain}`.toLowerCase());
      return ' ';
    });
  for (const { 0: name, index } of rest.matchAll(DOTTED_NAME)) {
    const end = index + name.length;
    if (!isHost(name.toLowerCase(), kindAt(rest, index, end) ?? kind)) continue;
    if (kind === 'destination' || !isCode(rest, index, end)) found.push(toHost(name));
  }
  return found.filter((address) => !LOOPBACK.test(address));
}

/** Returns the mail addresses in a list of recipients, as RFC 5322 defines them. */
export function recipientsInText(text: string): string[] {
  return Array.from(text.matchAll(RECIPIENT))
    .filter(([, , domain = '']) => hasTopLevelDomain(domain))
    .map(([address]) => address.replace(/^'(?!@)/, '').toLowerCase());
}

/** Returns the addresses in a list of recipients. */
export function addressesInRecipients(text: string): string[] {
  const others = text.replaceAll(RECIPIENT, ' ');
  return [...recipientsInText(text), ...addressesInText(others, 'prose')];
}

/** Returns the addresses in a URL or a host name. Only its start is a host, because a path may have file names. */
export function addressesInDestination(text: string): string[] {
  const start = text.replace(/^\/\//, '').replace(/[/?#].*/s, '');
  return [...addressesInText(start, 'destination'), ...addressesInText(text, 'prose')];
}

/** Whether the address is a host or a mail address in this domain, or in one of its subdomains. */
export function isInDomain(address: string, domain: string): boolean {
  const host = address.slice(address.lastIndexOf('@') + 1);
  // The normal form of a host has no `www.`.
  return `www.${host}`.endsWith(`.${domain}`) || `www.${address}` === domain;
}

/** Returns each host that a client might read in the authority of a URL. */
function hostsOf(authority: string): string[] {
  const readings = [authority, authority.replace(/[\\,;|&'()].*/, '')];
  return readings
    .flatMap((each) => HOST.exec(each.slice(each.lastIndexOf('@') + 1)) ?? [])
    .map(toHost)
    .filter(Boolean);
}

/** A name inside a path is usually a file. A name that starts one, as in `bit.ly/a`, is a host. */
function kindAt(text: string, start: number, end: number): TextKind | undefined {
  if (text[start - 1] === '/') return 'prose';
  return text[end] === '/' && LINK_ENDING.test(text.slice(start, end)) ? 'destination' : undefined;
}

function isCode(text: string, start: number, end: number): boolean {
  const name = text.slice(start, end).toLowerCase();
  if (name.startsWith('www.')) return false;
  const before = text.slice(Math.max(0, start - CONTEXT_LENGTH), start);
  return (
    LIBRARY_NAMESPACE.test(name) ||
    BEFORE_CODE.test(before) ||
    (IPV4.test(name) && BEFORE_VERSION.test(before)) ||
    AFTER_CODE.test(text.slice(end, end + CONTEXT_LENGTH))
  );
}

function isHost(name: string, kind: TextKind): boolean {
  if (IPV4.test(name) || name.startsWith('www.')) return true;
  return kind === 'destination' ? hasTopLevelDomain(name) : EVIDENT_DOMAINS.includes(lastLabelOf(name));
}

function hasTopLevelDomain(name: string): boolean {
  // `logo@2x.png` is an image, and `Node.js/Deno` is no URL.
  return /^(?!(?:png|jpe?g|gif|svg|webp|js|ts)$)\p{L}./u.test(lastLabelOf(name));
}

function lastLabelOf(name: string): string {
  return name.split(/[.\u3002]/).at(-1) ?? '';
}

/** Spells a host as the URL standard does, which decodes escapes, full-width letters and every form of an IP address. */
function toHost(name: string): string {
  const host =
    (name.length <= MAX_HOST_LENGTH && URL.parse(`http://${name}`)?.hostname) || name.toLowerCase();
  return host.replace(/^www\.(?=[^.]+\.[^.])|(?<![.\u3002])[.\u3002]+$/g, '');
}
