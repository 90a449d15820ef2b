// Each relative link in the documentation resolves, and the index links to each page.

import { existsSync, globSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '../..');
const INDEX = 'docs/README.md';
const PAGES = globSync(['*.md', 'docs/**/*.md'], { cwd: ROOT }).sort();

const CODE_BLOCK = /^ *```[\s\S]*?^ *```$/gm;
const CODE_SPAN = /(`+).+?\1/g;
/** `[text](target)`, `[name]: target`, or the `src` or `href` of an HTML tag. */
const LINK = /\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)|<\w+ [^>]*?(?:src|href)="([^"]+)"/gm;
const URL_SCHEME = /^[a-z]+:/;

/** `path` is relative to the root of the repository. */
type Link = { readonly written: string; readonly path: string; readonly anchor: string | undefined };

it('each relative link leads to a file, and each anchor to a heading', () => {
  const broken = PAGES.flatMap((page) =>
    linksOf(page)
      .filter((link) => !resolves(link))
      .map(({ written }) => `${page}: ${written}`),
  );
  expect(broken).toEqual([]);
});

it(`${INDEX} links to each page, and to the folder of ADRs`, () => {
  const linked = new Set(linksOf(INDEX).map(({ path }) => path));
  const wanted = PAGES.filter((page) => page.startsWith('docs/') && page !== INDEX).map((page) =>
    page.startsWith('docs/adr/') ? 'docs/adr' : page,
  );
  expect(wanted).toContain('docs/start/concepts.md');
  expect(wanted.filter((page) => !linked.has(page))).toEqual([]);
});

function resolves({ path, anchor }: Link): boolean {
  if (!existsSync(join(ROOT, path))) return false;
  return anchor === undefined || !path.endsWith('.md') || anchorsOf(path).has(anchor);
}

function linksOf(page: string): Link[] {
  return [...readProse(page).replace(CODE_SPAN, 'code').matchAll(LINK)]
    .map(([, inline, reference, html]) => inline ?? reference ?? html ?? '')
    .filter((written) => !URL_SCHEME.test(written))
    .map((written) => {
      const [file, anchor] = written.split('#');
      return { written, path: file ? join(dirname(page), file) : page, anchor };
    });
}

/** The anchors that GitHub gives the headings of a page. A repeated heading gets `-1`, `-2` and so on. */
function anchorsOf(page: string): ReadonlySet<string> {
  const anchors = new Set<string>();
  for (const [, heading = ''] of readProse(page).matchAll(/^#+ (.+)$/gm)) {
    const name = heading
      .toLowerCase()
      .replace(/\]\(.*?\)|[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-');
    let anchor = name;
    for (let repeat = 1; anchors.has(anchor); repeat++) anchor = `${name}-${repeat}`;
    anchors.add(anchor);
  }
  return anchors;
}

/** The text of a page without its code blocks. */
function readProse(page: string): string {
  return readFileSync(join(ROOT, page), 'utf8').replace(CODE_BLOCK, '');
}
