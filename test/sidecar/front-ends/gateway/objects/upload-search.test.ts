import { describe, expect, it } from 'vitest';
import { runToCompletion } from '../../../../../lib/runtime/slices.ts';
import {
  type UploadFormat,
  UploadSearch,
} from '../../../../../sidecar/front-ends/gateway/objects/upload-search.ts';

const FORM = { delimiter: '--b' };
const LINES = { isStrict: true };

/** Searches each piece as soon as it has arrived. */
function find(format: UploadFormat, ...pieces: string[]): string[] | undefined {
  const search = new UploadSearch(format);
  const found = pieces.map((piece) => {
    runToCompletion(search.read([Buffer.from(piece)]));
    return runToCompletion(search.flush());
  });
  const owned = found.at(-1);
  return owned && [...owned];
}

/** The distinct results of dividing the text at each of its offsets. */
function findAtEachCut(format: UploadFormat, text: string): (string | undefined)[] {
  const cuts = Array.from({ length: text.length - 2 }, (_, at) => at + 2);
  return [...new Set(cuts.map((at) => find(format, text.slice(0, at), text.slice(at))?.join()))];
}

describe('wherever a file is divided', () => {
  const long = 'x'.repeat(300);

  it.each([
    '"file_id":"ID"',
    `"file_id"${' '.repeat(300)}:"ID"`,
    `"file_ids":[${'null,'.repeat(60)}"ID"]`,
    '"a":"\\\\","file\\u005fid":"\\u0049D"',
    `"file_uri":"https://example.com/${long}/files/ID"`,
  ])('a reference is found (%#)', (field) => {
    expect(findAtEachCut(LINES, `{"a":"\\"'",${field}}\n`)).toEqual(['ID']);
  });

  it('a sealed id, which the provider would not find, makes it unreadable', () => {
    const sealed = `resp_fb1h${'a'.repeat(40)}`;
    expect(findAtEachCut(LINES, `{"previous_response_id":"${sealed}"}`)).toEqual([undefined]);
    expect(findAtEachCut(LINES, `{"previous_response_id":"resp_1","input":"${sealed}"}`)).toEqual(['']);
  });

  it("Google's single quotes make it unreadable", () => {
    expect(findAtEachCut(LINES, `{"a":"\\\\",'file_uri':'files/ID'}`)).toEqual([undefined]);
  });

  it('an encoded part makes it unreadable, and a line of the content does not', () => {
    const [name, encoding] = [`--b\r\nX-Name: ${long}\r\n`, 'Content-Transfer-Encoding: base64\r\n'];
    expect(findAtEachCut(FORM, `${name}${encoding}\r\nYQ==\r\n--b--\r\n`)).toEqual([undefined]);
    expect(findAtEachCut(FORM, `${name}\r\n${encoding}\r\n--b--\r\n`)).toEqual(['']);
  });
});

it('a file of any size, even in one line, is searched in constant memory', () => {
  const search = new UploadSearch(LINES);
  const picture = Array.from({ length: 200 }, () => 'A'.repeat(50_000));
  const pieces = ['{"data":"', ...picture, '","file_id":"ID"}'].map((text) => Buffer.from(text));
  runToCompletion(search.read(pieces));
  expect(search.memoryBytes).toBeLessThan(300_000);
  expect(runToCompletion(search.flush())).toEqual(new Set(['ID']));
});

it.each([
  ['is in UTF-16', '{\0"\0'],
  ['has an endless reference', `{"file_uri":"${'x'.repeat(600_000)}/files/ID"}`],
  ['names too many objects', Array.from({ length: 10_001 }, (_, at) => `{"file_id":"f${at}"}`).join('\n')],
])('a file that %s is unreadable', (_, text) => {
  expect(find({ isStrict: false }, text)).toBeUndefined();
});
