// The usage storage of a state folder, for tests that drive a governor directly.

import { SqliteFile } from '../../../sidecar/state/sqlite-file.ts';
import { FolderStorage, type FolderStorageParts } from '../../../sidecar/state/usage/folder-storage.ts';
import { USAGE_LAYOUT } from '../../../sidecar/state/usage/usage-layout.ts';
import { SILENT } from '../../silent-log.ts';

/** Opens the storage, and creates its file. `file` is for tests that watch or disturb its use. */
export function openStorage(
  folder: string,
  parts: Pick<FolderStorageParts, 'clock'> & Partial<FolderStorageParts>,
) {
  const file = new SqliteFile(folder, USAGE_LAYOUT);
  file.open();
  const ignore = (): void => undefined;
  return {
    file,
    storage: new FolderStorage(file, { log: SILENT, onFailure: ignore, onRecovery: ignore, ...parts }),
  };
}
