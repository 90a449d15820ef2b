// Messages cite the manual by its path in the repository. The package contains the manual, so a terminal can show an
// address that opens from any folder.

import { existsSync } from 'node:fs';

const PAGE = /(?<=^|[\s(])docs\/[a-z-]+\/[\da-z-]+\.md\b/g;

/** Whether the text has the path of a page. */
export function citesPage(text: string): boolean {
  return text.search(PAGE) >= 0;
}

/** Replaces each path of a page with its URL below `root`. A page that is not there, as in the image, keeps its path. */
export function linkPages(text: string, root: URL): string {
  return text.replaceAll(PAGE, (page) => {
    const url = new URL(page, root);
    return existsSync(url) ? url.href : page;
  });
}
