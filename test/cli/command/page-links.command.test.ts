// Messages and help refer to manual pages by a path that works from any folder.

import { existsSync } from 'node:fs';
import { expect, it } from 'vitest';
import { linkPages } from '../../../cli/command/page-links.ts';
import { flyball } from '../flyball.ts';

it.each([
  ['help', ['run', '--help-all']],
  ['a message', ['run', '--port', '0', '--health-port', '0', '--capture', 'all', '--', 'true']],
])('%s links to pages that exist', async (_, words) => {
  const { out, err } = await flyball(words);
  const pages = (out + err).match(/\S*docs\/\S+\.md/g) ?? [];
  expect(pages).not.toEqual([]);
  expect(pages.filter((page) => !existsSync(URL.parse(page.replace(/^\(/, '')) ?? ''))).toEqual([]);
});

it("does not create links for the user's own paths or for pages that are not installed", () => {
  const text = 'my/docs/guides/recipes.md and docs/guides/my-notes.md';
  expect(linkPages(text, new URL('../../../', import.meta.url))).toBe(text);
});
