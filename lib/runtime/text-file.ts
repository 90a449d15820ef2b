// Reads a text file as editors and shells save it: UTF-8 or UTF-16, with or without byte order marks, with any line
// endings. Every user-supplied file is decoded here.
// No other encoding is guessed: a wrong guess would silently change a glob or a key.

import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';

type TextEncoding = 'utf-8' | 'utf-16le' | 'utf-16be';

/**
 * Detects the encoding from the first two bytes. UTF-16 is recognized by its byte order mark, or by the zero byte of an
 * ASCII character.
 */
export function encodingOf([first, second]: Uint8Array): TextEncoding {
  if (second === undefined || first === second) return 'utf-8';
  if (second === 0 || (first === 0xff && second === 0xfe)) return 'utf-16le';
  return first === 0 || (first === 0xfe && second === 0xff) ? 'utf-16be' : 'utf-8';
}

/**
 * Decodes a file, preserving byte order marks and line endings. Invalid bytes become U+FFFD, which `findOddCharacters`
 * reports. Never throws.
 */
export function decodeText(bytes: Buffer): string {
  const encoding = encodingOf(bytes);
  return encoding === 'utf-8'
    ? bytes.toString()
    : new TextDecoder(encoding, { ignoreBOM: true }).decode(bytes);
}

/** The reverse of `decodeText`, for a file that is written back. */
export function encodeText(text: string, encoding: TextEncoding): Buffer {
  if (encoding === 'utf-8') return Buffer.from(text);
  const bytes = Buffer.from(text, 'utf16le');
  return encoding === 'utf-16le' ? bytes : bytes.swap16();
}

/**
 * Converts bare CR line endings to LF. Also removes byte order marks at the start of a line, which appear when files
 * are joined with `cat`.
 */
export function toPlainLines(text: string): string {
  return text.replace(/\r(?!\n)/g, '\n').replace(/(?<![^\n])\uFEFF+/g, '');
}

/** Like `toPlainLines`, and CRLF becomes LF too. */
export function toPlainText(text: string): string {
  return toPlainLines(text).replaceAll('\r\n', '\n');
}

/**
 * Reads, decodes and normalizes a text file.
 *
 * @throws If a file system operation fails.
 */
export async function readTextFile(path: string): Promise<string> {
  return toPlainText(decodeText(await readFile(path)));
}

/**
 * Like `readTextFile`, but synchronous.
 *
 * @throws If a file system operation fails.
 */
export function readTextFileSync(path: string): string {
  return toPlainText(decodeText(readFileSync(path)));
}
