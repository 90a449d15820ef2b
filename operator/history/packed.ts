// Encodes large store values as JSON, deflated off the event loop and base64-encoded.

import { promisify } from 'node:util';
import { deflate, inflate } from 'node:zlib';

export async function pack(data: unknown): Promise<string> {
  return (await promisify(deflate)(JSON.stringify(data))).toString('base64');
}

/** Reverses `pack`. Returns undefined if the text is missing or corrupt. */
export async function unpack<Data>(text: string | undefined): Promise<Data | undefined> {
  if (text === undefined) return undefined;
  try {
    return JSON.parse((await promisify(inflate)(Buffer.from(text, 'base64'))).toString());
  } catch {
    return undefined;
  }
}
