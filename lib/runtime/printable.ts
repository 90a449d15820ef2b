// Sanitises untrusted text for a log line, a label or a message: one line, no control characters, bounded length.

const PLAIN = /^[\x20-\x7e]*$/;

/**
 * Matches control characters, format characters (including bidirectional overrides), line and paragraph separators, and
 * lone surrogates.
 */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}]/gu;

/** The format characters that ordinary text needs: joiners, as in emoji and Persian, and the tags in a region's flag. */
const JOINING = /\p{Join_Control}|\p{RGI_Emoji_Tag_Sequence}/gv;

/** Whether text that a person wrote, such as a reason, is one printable line of at most `maxLength` UTF-16 units. */
export function isOneLine(text: string, maxLength: number): boolean {
  return text.length <= maxLength && text.replace(JOINING, ' ').search(UNPRINTABLE) < 0;
}

/**
 * Removes unprintable characters and truncates to `maxLength` UTF-16 units at a character boundary, ending in `…` if
 * truncated. A string that needs no change is returned without copying.
 */
export function toPrintable(text: string, maxLength: number): string {
  if (text.length <= maxLength && PLAIN.test(text)) return text;
  // Bounds the work on hostile input; unprintable characters may make the result shorter than it could be.
  const clean = text.slice(0, 4 * maxLength).replace(UNPRINTABLE, '');
  return clean.length <= maxLength ? clean : `${cut(clean, maxLength - 1)}…`;
}

function cut(text: string, length: number): string {
  const last = text.charCodeAt(length - 1);
  const splitsPair = last >= 0xd800 && last <= 0xdbff;
  return text.slice(0, splitsPair ? length - 1 : length);
}
