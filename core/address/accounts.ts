// Finds account numbers in text, each in a normal form.

/** An IBAN in one word, or the address of an Ethereum or Bitcoin wallet. */
const ACCOUNT = /\b(?:0x[\da-f]{40}|bc1[a-z\d]{25,87}|[a-z]{2}\d\d[a-z\d]{10,30})\b/gi;
/** Matches the start of an IBAN in groups of four, and captures it with any short words that follow. */
const GROUPED =
  /\b(?=([a-z]{2}\d\d(?:[ \u00a0\u202f-][a-z\d]{4}){2,7}(?:[ \u00a0\u202f-][a-z\d]{1,3})?)\b)/gi;
/** Where a checksum does not show the end of an IBAN, it ends before the first word. */
const UNTIL_WORD = /^\w{4} \w{4}(?: (?![A-Z]{4})\w{4}){1,6}(?: \d{1,3}\b)?/;
const MIN_IBAN_LENGTH = 15;
/** An account, card or phone number, which may be written in groups. */
const NUMBER = /(?<!\w)\d(?:[ ().-]{0,2}\d){6,33}(?!\w)/g;

/** Returns the IBANs and wallet addresses in a string. */
export function accountsInText(text: string): string[] {
  const found = (text.match(ACCOUNT) ?? []).map(toAccount).filter(isAccount);
  let end = 0;
  for (const { 1: written = '', index } of text.matchAll(GROUPED)) {
    const groups = index < end ? undefined : groupsOfIban(written.toUpperCase().split(/\W/));
    if (groups === undefined) continue;
    found.push(groups.join(''));
    end = index + groups.join(' ').length;
  }
  return found;
}

/** Returns the long numbers in a string. Only their origin can show that they are accounts. */
export function numbersInText(text: string): string[] {
  return (text.match(NUMBER) ?? []).map(toAccount);
}

/** Returns the leading groups that are an IBAN. One with a wrong checksum counts too, because a tool may not verify it. */
function groupsOfIban(groups: readonly string[]): readonly string[] | undefined {
  const valid = groups.map((_, at) => groups.slice(0, at + 1)).findLast((each) => hasChecksum(each.join('')));
  const guessed = UNTIL_WORD.exec(groups.join(' '))?.[0].split(' ');
  return valid ?? (guessed && isAccount(guessed.join('')) ? guessed : undefined);
}

/** The check of ISO 13616. */
function hasChecksum(iban: string): boolean {
  if (iban.length < MIN_IBAN_LENGTH) return false;
  const digits = Array.from(iban.slice(4) + iban.slice(0, 4), (character) => Number.parseInt(character, 36));
  return digits.reduce((rest, digit) => (rest * (digit > 9 ? 100 : 10) + digit) % 97, 0) === 1;
}

function toAccount(text: string): string {
  return text.replaceAll(/[ ().-]/g, '').toUpperCase();
}

/** Tells an account from an identifier or a hash. */
function isAccount(account: string): boolean {
  if (/^[\dA-F]+$/.test(account)) return /^[A-F]{2}\d+$/.test(account);
  return (
    /^(?:0X|BC1[QP]|[A-Z]{2}\d\d[A-Z]{0,4}\d+$)/.test(account) ||
    (/\d{6}/.test(account) && /[G-Z]/.test(account))
  );
}
