// Each link in the manual, and each link to it from the product, resolves. The index links to each page.

import { existsSync, globSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';

const ROOT = join(import.meta.dirname, '../..');
const INDEX = 'docs/README.md';
const PAGES = globSync(
  [
    '*.md',
    '{docs,design}/**/*.md',
    '{bench,examples,test/models,test/real-agents,test/sdk,helm/flyball}/*.md',
  ],
  {
    cwd: ROOT,
  },
).sort();

/**
 * Product files that may link to the manual: messages, help, the doctor, alerts, chart notes, CRDs, examples and
 * comments.
 */
const PRODUCT = globSync(
  [
    '{bench,cli,core,lib,operator,scripts,sidecar,web}/**/*.{ts,tsx}',
    '{crds,deploy,examples,helm,proto,test/models}/**/*.*',
    'clients/{python/flyball_client/*.py,typescript/src/*.ts}',
    'bin/*',
  ],
  { cwd: ROOT },
).filter((path) => statSync(join(ROOT, path)).isFile());
const MANUAL_PATH = /(?<![\w./-])(docs\/[\w/-]+\.md)(?:#([\w#-]+))?/g;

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

it('every link from the product to the manual resolves', () => {
  const links = PRODUCT.flatMap((file) =>
    manualLinksIn(readFileSync(join(ROOT, file), 'utf8')).map((link) => ({
      ...link,
      written: `${file}: ${link.written}`,
    })),
  );
  expect(links.length).toBeGreaterThan(100);
  expect(links.filter((link) => !resolves(link)).map(({ written }) => written)).toEqual([]);
});

it('the indexes link to each page and each decision record', () => {
  const linked = new Set([INDEX, 'design/adr/README.md'].flatMap(linksOf).map(({ path }) => path));
  const unlinked = PAGES.filter((page) => /^(?:docs\/|design\/adr\/\d)/.test(page) && !linked.has(page));
  expect(unlinked).toEqual([INDEX]);
});

function resolves({ path, anchor }: Link): boolean {
  if (!existsSync(join(ROOT, path))) return false;
  return anchor === undefined || !path.endsWith('.md') || anchorsOf(path).has(anchor);
}

function manualLinksIn(text: string): Link[] {
  return [...text.matchAll(MANUAL_PATH)].map(([written, path = '', anchor]) => ({ written, path, anchor }));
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
