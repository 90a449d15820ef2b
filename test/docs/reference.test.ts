// The generated parts of the manual match the code. After a change, run `make generate`.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { DENY_CLASSES } from '../../core/denial/denial.ts';
import { renderJsonSchema } from '../../core/policy/json-schema.ts';
import { fillSections } from '../../scripts/reference/markdown.ts';
import { PAGES } from '../../scripts/reference/pages.ts';
import { renderSdks, type SdkResults } from '../../scripts/reference/sdks.ts';

const read = (path: string): string => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

it.each(Object.entries(PAGES))('docs/reference/%s is up to date: run `make generate`', (name, sections) => {
  const page = read(`docs/reference/${name}`);
  expect(page).toBe(fillSections(page, sections));
  const marked = [...page.matchAll(/<!-- generated:(.+) -->/g)].map(([, section]) => section);
  expect(marked.sort()).toEqual(Object.keys(sections).sort());
});

it('the JSON Schema of policies is up to date: run `make generate`', () => {
  expect(read('docs/ratelimitpolicy.schema.json')).toBe(renderJsonSchema());
});

describe('fillSections', () => {
  const pageWith = (body: string): string =>
    `before\n<!-- generated:a -->\n\n${body}\n\n<!-- /generated:a -->\nafter\n`;

  it('does not change text outside the generated sections', () => {
    expect(fillSections(pageWith('stale'), { a: 'costs $1' })).toBe(pageWith('costs $1'));
  });

  it('rejects a page with a missing section', () => {
    expect(() => fillSections(pageWith(''), { b: '' })).toThrow('generated:b');
  });
});

describe('the table of SDKs', () => {
  const results: SdkResults = JSON.parse(read('test/sdk/results.json'));

  it('covers every deny class', () => {
    const covered = results.situations.map((situation) => situation.class);
    expect(covered).toEqual(expect.arrayContaining([...DENY_CLASSES]));
  });

  it('shows where streamed and non-streamed calls differ', () => {
    const plain = { requests: 2, waited: 'as announced', status: 200, ends: 'served', reached: 1 };
    const stream = { requests: 1, waited: '', status: 429, ends: 'RateLimitError', reached: 0 };
    const text = renderSdks({
      sdks: [{ name: 'a', family: 'official', title: 'A' }],
      situations: [{ class: 'THROTTLED', cause: 'a rate', cells: { a: { plain, stream } } }],
    });
    expect(text).toContain(
      'A (plain): 2 requests, waits as announced, served; A (streamed): 1 request, 429 `RateLimitError`',
    );
  });
});
