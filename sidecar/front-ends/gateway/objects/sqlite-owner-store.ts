// Stores the owners of objects in `object-owners.db` in a state folder, for a gateway without a control plane.

import { randomBytes } from 'node:crypto';
import {
  MAX_OBJECTS,
  type ObjectCounts,
  OWNERS_FORMAT,
  objectKeysProblem,
  objectRoomProblem,
  SECRET_BYTES,
} from '../../../../core/gateway/owner-bounds.ts';
import type { Clock } from '../../../../lib/runtime/clock.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { digestOf } from '../../../../lib/wire/digest.ts';
import type { SqliteLayout } from '../../../state/sqlite-connection.ts';
import { SqliteFile } from '../../../state/sqlite-file.ts';
import type { OwnerClaim, OwnerStore } from './owner-store.ts';

export const OWNERS_LAYOUT: SqliteLayout = {
  name: 'object-owners.db',
  format: OWNERS_FORMAT,
  schema: `
    CREATE TABLE IF NOT EXISTS owner (key TEXT PRIMARY KEY, user TEXT NOT NULL, obsolete_ms INTEGER) STRICT;
    CREATE INDEX IF NOT EXISTS owner_obsolete ON owner (obsolete_ms);
    CREATE INDEX IF NOT EXISTS owner_user ON owner (user);
    CREATE TABLE IF NOT EXISTS secret (id INTEGER PRIMARY KEY, hex TEXT NOT NULL) STRICT;
  `,
};

/** The content of the file. `claims` are in the order of their creation, and `digest` changes whenever they do. */
export type OwnersFile = {
  readonly claims: Map<string, OwnerClaim>;
  readonly digest: string;
  readonly secret: Uint8Array | undefined;
};

/**
 * Reads the whole file without changing it. A folder that has never had the file has no claims and no secret.
 * @throws Problem if the file is lost or cannot be read.
 */
export function readOwnersFile(folder: string): OwnersFile {
  const file = new SqliteFile(folder, OWNERS_LAYOUT, 'read');
  try {
    const claims = file
      .run('SELECT * FROM owner ORDER BY rowid')
      .map(({ key, user, obsolete_ms }): [string, OwnerClaim] => [
        String(key),
        { user: String(user), obsoleteMs: obsolete_ms === null ? undefined : Number(obsolete_ms) },
      ]);
    const [row] = file.run('SELECT hex FROM secret');
    return {
      claims: new Map(claims),
      digest: digestOf(claims.map((claim) => JSON.stringify(claim))),
      secret: row && Buffer.from(String(row.hex), 'hex'),
    };
  } finally {
    file.close();
  }
}

export class SqliteOwnerStore implements OwnerStore {
  readonly #file: SqliteFile;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #bounds: ObjectCounts;

  /** Without a `folder`, the records are kept in memory. */
  constructor(folder: string | undefined, clock: Pick<Clock, 'wallMs'>, bounds: ObjectCounts = MAX_OBJECTS) {
    this.#file = new SqliteFile(folder, OWNERS_LAYOUT);
    this.#clock = clock;
    this.#bounds = bounds;
  }

  async claim(key: string, user: string, obsoleteMs?: number): Promise<void> {
    checkKeys([key]);
    const file = this.#file;
    file.inTransaction(() => {
      file.run('DELETE FROM owner WHERE obsolete_ms <= ?', this.#clock.wallMs());
      file.run('UPDATE owner SET obsolete_ms = ? WHERE key = ? AND user = ?', obsoleteMs ?? null, key, user);
      if (file.run('SELECT 1 FROM owner WHERE key = ?', key).length > 0) return;
      const all = Number(file.run('SELECT count(*) AS objects FROM owner')[0]?.objects);
      const own = Number(file.run('SELECT count(*) AS objects FROM owner WHERE user = ?', user)[0]?.objects);
      const problem = objectRoomProblem({ user: own, gateway: all, all }, this.#bounds);
      if (problem !== undefined) throw new Problem('EXHAUSTED', problem);
      file.run('INSERT INTO owner VALUES (?, ?, ?)', key, user, obsoleteMs ?? null);
    });
  }

  async ownersOf(keys: readonly string[]): Promise<readonly (string | undefined)[]> {
    checkKeys(keys);
    const rows = this.#file.run(
      'SELECT key, user FROM owner WHERE key IN (SELECT value FROM json_each(?)) AND (obsolete_ms IS NULL OR obsolete_ms > ?)',
      JSON.stringify(keys),
      this.#clock.wallMs(),
    );
    const owners = new Map(rows.map(({ key, user }) => [key, String(user)]));
    return keys.map((key) => owners.get(key));
  }

  async release(key: string): Promise<void> {
    checkKeys([key]);
    this.#file.inTransaction(() => this.#file.run('DELETE FROM owner WHERE key = ?', key));
  }

  async secret(): Promise<Uint8Array> {
    const file = this.#file;
    const [row] = file.inTransaction(() => {
      file.run('INSERT OR IGNORE INTO secret VALUES (1, ?)', randomBytes(SECRET_BYTES).toString('hex'));
      return file.run('SELECT hex FROM secret');
    });
    return Buffer.from(String(row?.hex), 'hex');
  }

  close(): void {
    this.#file.close();
  }
}

function checkKeys(keys: readonly string[]): void {
  const problem = objectKeysProblem(keys);
  if (problem !== undefined) throw new Problem('INVALID', problem);
}
