// Finds mail addresses, account numbers and hosts in text. Each is returned in a normal form, so that equal addresses
// are equal strings. Every pattern starts at the beginning of a word or has a bounded length, so the time is linear.

const LETTER = String.raw`\p{L}\p{N}\p{M}`;
const LABEL = `[${LETTER}_%-]+`;
const DOTTED = `${LABEL}(?:[.\u3002]${LABEL}){1,127}`;
const LOCAL_PART = `[${LETTER}._%+'-]`;

const UNSPACED = String.raw`[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}\p{sc=Thai}]`;

const MAIL = new RegExp(`(?<!${LOCAL_PART})(${LOCAL_PART}+)@(${DOTTED})`, 'gu');
const DOTTED_NAME = new RegExp(`(?<![${LETTER}_%-])${DOTTED}`, 'gu');
/** Captures the authority. A backslash does not end it, because curl reads `a.com\@b.com` as the host `b.com`. */
const URL_AUTHORITY = /(?<=[a-z\d])(?<!file):\/\/+([^\s/?#"<>`]*[^\s/?#"<>`:])/gi;
const HOST = new RegExp(String.raw`^(?:\[[\da-f:.]+\]|[${LETTER}_%.\u3002$\{-]+)`, 'iu');
/**
 * Matches what ends a word like a space: an escape such as `\n` in JSON or code, Markdown's closing underscore, and the
 * edge of a script that puts no space around an address.
 */
const WORD_BREAK = new RegExp(
  String.raw`\\[nrt]|_(?![\w.@-])|(?<=${UNSPACED})(?=\w)|(?<=\w)(?=\u3002?${UNSPACED}[^@.]|\u3002?${UNSPACED}$)`,
  'gu',
);
const IPV4 = /^\d{1,3}(?:\.\d{1,3}){3}$/;

/** An IBAN, in one word or in groups of four, or the address of an Ethereum or Bitcoin wallet. */
const ACCOUNT =
  /\b(?:0x[\da-f]{40}|bc1[a-z\d]{25,87}|[a-z]{2}\d\d(?:[a-z\d]{10,30}|[ -][a-z\d]{4}(?:[ -](?![a-z]{4})[a-z\d]{4}){1,6}(?:[ -]\d{1,3})?))\b/gi;
/** An account, card or phone number, which may be written in groups. */
const NUMBER = /(?<!\w)\d(?:[ ().-]{0,2}\d){6,33}(?!\w)/g;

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

/** Returns the mail addresses, hosts and IBANs in a string. They may repeat. */
export function addressesInText(written: string, kind: TextKind): string[] {
  const text = written.replaceAll(WORD_BREAK, ' ');
  const found = (text.match(ACCOUNT) ?? []).map(toAccount).filter(isAccount);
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
  for (const { 0: name, index } of rest.matchAll(DOTTED_NAME))
    if (isHost(name.toLowerCase(), kindAt(rest, index, index + name.length) ?? kind))
      found.push(toHost(name));
  return found;
}

/** Returns the addresses in a URL or a host name. Only its start is a host, because a path may have file names. */
export function addressesInDestination(text: string): string[] {
  const start = text.replace(/^\/\//, '').replace(/[/?#].*/s, '');
  return [...addressesInText(start, 'destination'), ...addressesInText(text, 'prose')];
}

/** Returns the long numbers in a string. Only their origin can show that they are accounts. */
export function numbersInText(text: string): string[] {
  return (text.match(NUMBER) ?? []).map(toAccount);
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

function toHost(name: string): string {
  return name.toLowerCase().replace(/^www\.(?=[^.]+\.[^.])|(?<![.\u3002])[.\u3002]+$/g, '');
}

function toAccount(text: string): string {
  return text.replaceAll(/[ ().-]/g, '').toUpperCase();
}

/** Tells an account from an identifier or a hash. The checksum is not verified, because a tool may not verify it either. */
function isAccount(account: string): boolean {
  if (/^[\dA-F]+$/.test(account)) return /^[A-F]{2}\d+$/.test(account);
  return (
    /^(?:0X|BC1[QP]|[A-Z]{2}\d\d[A-Z]{0,4}\d+$)/.test(account) ||
    (/\d{6}/.test(account) && /[G-Z]/.test(account))
  );
}
