// Tells a server on this machine the project of each run that joins it.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../core/common/attempt.ts';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import { toPrintable } from '../../lib/runtime/printable.ts';
import type { ProjectOf } from '../../sidecar/observe/records/call-history.ts';
import { openOwnFolder, ownFolders } from '../command/own-temp-folder.ts';
import { writeEntry } from './write-entry.ts';

const MAX_NAME = 128;
const MAX_CACHED_RUNS = 1_000;

/**
 * Registers the project of a joined run, and returns a function that removes it. A file is used instead of a request,
 * because even a loopback port may be a tunnel to another machine.
 */
export function publishProject(run: string, project: string): (() => void) | undefined {
  return writeEntry(() => join(openOwnFolder(), toProjectFile(run)), { '': project });
}

/** Creates a reader for `publishProject`, which looks up each run once. */
export function createProjectLookup(): ProjectOf {
  const known = new BoundedMap<string>(MAX_CACHED_RUNS);
  const read = (run: string): string | undefined => {
    const file = ownFolders()
      .map((folder) => join(folder, toProjectFile(run)))
      .find(existsSync);
    return file && toPrintable(readFileSync(file, 'utf8'), MAX_NAME);
  };
  return ({ run }) => {
    if (run === undefined) return undefined;
    if (!known.has(run)) known.setNewest(run, attempt(() => read(run)) ?? '');
    return known.get(run);
  };
}

/** A caller chooses the run id, so it is escaped. */
function toProjectFile(run: string): string {
  return `project-${encodeURIComponent(run)}`;
}
