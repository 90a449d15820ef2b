import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

const [, ...VERSIONS] = readFileSync(new URL('../../CHANGELOG.md', import.meta.url), 'utf8').split(/^## /m);

it('each released version in the changelog begins with at most five highlights', () => {
  for (const version of VERSIONS.filter((text) => !text.startsWith('Unreleased\n'))) {
    const [title, first = ''] = version.split(/^### /m);
    expect(first, title).toMatch(/^Highlights\n/);
    expect(first.match(/^- /gm)?.length ?? 0, title).toBeLessThanOrEqual(5);
  }
});

it('the versions before 0.7 have only their highlights, and the steps that stored data needs', () => {
  const headings = VERSIONS.filter((text) => /^0\.[1-6]\b/.test(text)).flatMap((text) =>
    text.match(/^### .+/gm),
  );
  expect(new Set(headings)).toEqual(new Set(['### Highlights', '### Upgrade steps for stored data']));
});
