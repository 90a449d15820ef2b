// Converts documentation paths in messages to file URLs. The package includes the manual, so the links work from any
// folder.

import { existsSync } from 'node:fs';

const PAGE = /(?<=^|[\s(])docs\/[a-z-]+\/[\da-z-]+\.md\b/g;

/** Whether the text contains a documentation path. */
export function citesPage(text: string): boolean {
  return text.search(PAGE) >= 0;
}

/**
 * Replaces each documentation path with its URL under `root`. The path is kept if the file is missing, as in the
 * container image.
 */
export function linkPages(text: string, root: URL): string {
  return text.replaceAll(PAGE, (page) => {
    const url = new URL(page, root);
    return existsSync(url) ? url.href : page;
  });
}
