// Messages cite the manual by its path in the repository. The package contains the manual, so a terminal can show an
// address that opens from any folder.

import { existsSync } from 'node:fs';

const PAGE = /(?<=^|[\s(])docs\/[a-z-]+\/[\da-z-]+\.md\b/g;

/** Replaces each path of a page with its URL below `root`. A page that is not there, as in the image, keeps its path. */
export function linkPages(text: string, root: URL): string {
  return text.replaceAll(PAGE, (page) => {
    const url = new URL(page, root);
    return existsSync(url) ? url.href : page;
  });
}
