// Serves the web UI's static files, only from dist/dashboard.

import { readFile } from 'node:fs/promises';
import { Problem } from '../../lib/runtime/problem.ts';
import { AsyncCache } from './async-cache.ts';
import { type PageReply, withTag } from './page-reply.ts';

const FILES: ReadonlyMap<string, readonly [name: string, type: string]> = new Map([
  ['/', ['index.html', 'text/html']],
  ['/index.html', ['index.html', 'text/html']],
  ['/page.js', ['page.js', 'text/javascript']],
  ['/page.css', ['page.css', 'text/css']],
]);

/** The possible relative paths to dist/dashboard: from dist/web/server, from dist/bundle, and from the source tree. */
const FOLDERS = ['../../dashboard/', '../dashboard/', '../../dist/dashboard/'];

/**
 * Creates the loader for static files. `moduleUrl` is the URL of the running module. The loader resolves to undefined
 * for an unknown path.
 *
 * @throws From the loader, if the web UI has not been built.
 */
export function createPageFiles(moduleUrl: string): (path: string) => Promise<PageReply> | undefined {
  const kept = new AsyncCache<PageReply>(FILES.size);
  const read = async (name: string, type: string): Promise<PageReply> => {
    for (const folder of FOLDERS) {
      const body = await readFile(new URL(folder + name, moduleUrl), 'utf8').catch(() => undefined);
      if (body !== undefined)
        return withTag({ status: 200, body, headers: { 'content-type': `${type}; charset=utf-8` } });
    }
    throw new Problem('UNAVAILABLE', `dist/dashboard/${name} is missing: run make build.`);
  };
  return (path) => {
    const file = FILES.get(path);
    return file && kept.get(path, {}, () => read(...file));
  };
}
