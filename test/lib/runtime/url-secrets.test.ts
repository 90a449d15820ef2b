import { expect, it } from 'vitest';
import { upstreams } from '../../../lib/runtime/name-parsers.ts';
import { url, urls } from '../../../lib/runtime/setting-parsers.ts';
import { readSettings } from '../../../lib/runtime/settings.ts';
import { hideUrlSecrets } from '../../../lib/runtime/url-secrets.ts';

it.each([
  ['https://example.com:8443/api/v1/', 'https://example.com:8443/api/v1/'],
  ['https://ann:pw@example.com/hooks/x', 'https://[secret]@example.com/[secret]'],
  ['https://example.com?key=x', 'https://example.com/[secret]'],
  ['a=vllm+http://gpu/v1,b=https://b.test/x,y', 'a=vllm+http://gpu/v1,b=https://b.test/[secret]'],
])('%s is shown as %s', (text, shown) => expect(hideUrlSecrets(text)).toBe(shown));

it.each([
  'https://ann:MARKER@example.com',
  'https://ann:MARKER/2@example.com',
  'https://ann:2,MARKER@example.com',
  'ann:MARKER@example.com',
  'example.com/MARKER',
  'ftp://example.com/a@MARKER',
  'ftp://example.com/MARKER?key=MARKER#MARKER',
  'a=https://example.com/MARKER,a=https://example.com/MARKER?',
  'https://example.com/MARKER?a=1,https://example.com/MARKER?a=2,',
])('the error for the invalid URL %s has no secret', (text) => {
  for (const parser of [url(), urls('https://example.com'), upstreams()]) {
    const source = { flag: new Map([['--to', `${text}`]]), env: new Map() };
    const read = readSettings({ to: { flag: '--to', parser, doc: '' } }, source);
    expect(JSON.stringify(read.kind === 'invalid' ? read.problems : read.inUse)).not.toContain('MARKER');
  }
});
