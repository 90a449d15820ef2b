// The ways in which editors and shells save text files.

const BOM = '\ufeff';
const crlf = (text: string): string => text.replaceAll('\n', '\r\n');
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

/** Each form must parse the same as the original text. */
export const SAVED_FORMS: readonly (readonly [name: string, save: (text: string) => Buffer])[] = [
  ['UTF-8 with a byte order mark and CRLF', (text) => Buffer.from(BOM + crlf(text))],
  ['UTF-8 with the marks that cat leaves', (text) => Buffer.from(BOM + text.replace(/\n(?!$)/g, `\n${BOM}`))],
  ['UTF-8 with CR', (text) => Buffer.from(text.replaceAll('\n', '\r'))],
  ['UTF-16 from PowerShell', (text) => utf16(BOM + crlf(text))],
  ['UTF-16 big endian', (text) => utf16(BOM + text).swap16()],
  ['UTF-16 without a mark', utf16],
  ['UTF-16 big endian without a mark', (text) => utf16(text).swap16()],
];
