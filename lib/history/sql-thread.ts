// Runs SQLite on its own thread, so that no agent call waits for a disk, a lock or a long query.

import type { DatabaseSync, SQLInputValue } from 'node:sqlite';
import type { Worker } from 'node:worker_threads';

/** A statement that runs once per list of values, or once if there are no values. */
export type SqlStep = { readonly sql: string; readonly values?: readonly (readonly SQLInputValue[])[] };

export type SqlRow = Readonly<Record<string, unknown>>;

/**
 * How to handle an earlier file format. The first write runs `migration`. A read goes through the temporary `views` and
 * does not modify the file, because the reader may lack write access and an earlier release may still write to it.
 */
export type EarlierFormat = { readonly migration: string; readonly views: string };

/** A SQLite file and its format. `schema` is run if the file has no tables. */
export type SqlFile = {
  /** The file path, or `:memory:` for an in-memory database. */
  readonly path: string;
  readonly applicationId: number;
  readonly version: number;
  readonly schema: string;
  /** Earlier formats, by version. */
  readonly earlier: Readonly<Record<number, EarlierFormat>>;
  /**
   * Lock timeout for a transaction. After a timeout, transactions fail fast until a write succeeds, so that they do not
   * pile up.
   */
  readonly waitMs: number;
};

/**
 * The reason why a transaction failed. A failed transaction changes nothing. `foreign` means that the file belongs to
 * another program, and `version` that it has a different format version.
 */
export type SqlFailure =
  | { readonly kind: 'foreign' }
  | { readonly kind: 'version'; readonly version: number }
  /** `code` is the primary result code of sqlite.org/rescode.html; 0 if SQLite gave none. */
  | { readonly kind: 'error'; readonly code: number; readonly message: string };

/** The result of a transaction: the rows of its last step, or a failure. */
export type SqlResult = { readonly kind: 'done'; readonly rows: SqlRow[] } | SqlFailure;

/**
 * A list of steps that run atomically. A read transaction is rolled back, together with any temporary tables that it
 * created.
 */
type Transaction = { readonly isWrite: boolean; readonly steps: readonly SqlStep[] };

/**
 * Runs transactions on a worker thread. The thread starts with the first transaction, and keeps the process alive only
 * while a transaction is pending.
 */
export class SqlThread {
  readonly #file: SqlFile;
  #worker: Worker | undefined;
  readonly #waiting: ((result: SqlResult) => void)[] = [];

  constructor(file: SqlFile) {
    this.#file = file;
  }

  /** Transactions run in submission order. Never rejects. */
  run(transaction: Transaction): Promise<SqlResult> {
    this.#worker ??= this.#start();
    this.#worker.ref();
    this.#worker.postMessage(transaction);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Stops the thread. Open transactions fail. */
  async close(): Promise<void> {
    await this.#worker?.terminate();
  }

  #start(): Worker {
    const { Worker } = process.getBuiltinModule('node:worker_threads');
    // Pass the code as a string, because a bundle file contains far more than the thread needs.
    const code = `(${serve})(${open}, ${transact})`;
    const worker = new Worker(code, { eval: true, execArgv: [], env: {}, workerData: this.#file });
    let message = 'the database is closed';
    worker.on('message', (result: SqlResult) => {
      this.#waiting.shift()?.(result);
      if (this.#waiting.length === 0) worker.unref();
    });
    worker.on('error', (error: Error) => {
      message = error.message;
    });
    worker.on('exit', () => {
      this.#worker = undefined;
      for (const resolve of this.#waiting.splice(0)) resolve({ kind: 'error', code: 0, message });
    });
    return worker;
  }
}

// The functions below run in the worker thread, so they must not reference anything else in this module.

function serve(openFile: typeof open, runSteps: typeof transact): void {
  const { parentPort, workerData } = process.getBuiltinModule('node:worker_threads');
  const file = workerData as SqlFile;
  let database: DatabaseSync | undefined;
  const SQLITE_BUSY = 5;
  let { waitMs } = file;
  const close = (): void => {
    database?.close();
    database = undefined;
  };
  const execute = (transaction: Transaction): SqlResult => {
    const opened = database ?? openFile({ ...file, waitMs });
    if ('kind' in opened) return opened;
    database = opened;
    opened.exec(`PRAGMA busy_timeout = ${waitMs}`);
    const result = runSteps(opened, transaction, file);
    // Restore the lock timeout only after a successful write. A successful read proves nothing, because other readers
    // block only writes.
    if (transaction.isWrite) waitMs = file.waitMs;
    // Close the file after a failure, so that the user can replace a file that this version cannot read.
    if (result.kind !== 'done') close();
    return result;
  };
  parentPort?.on('message', (transaction: Transaction) => {
    try {
      parentPort.postMessage(execute(transaction));
    } catch (error) {
      // Close the file so that it is reopened, because it may have been replaced.
      if (file.path !== ':memory:') close();
      const { errcode = 0, message } = error as Error & { errcode?: number };
      if ((errcode & 0xff) === SQLITE_BUSY) waitMs = 0;
      parentPort.postMessage({ kind: 'error', code: errcode & 0xff, message });
    }
  });
}

function open({ path, applicationId, version, schema, earlier, waitMs }: SqlFile): DatabaseSync | SqlFailure {
  const { DatabaseSync } = process.getBuiltinModule('node:sqlite');
  const database = new DatabaseSync(path, { timeout: waitMs });
  const read = (sql: string): unknown => Object.values(database.prepare(sql).get() ?? {})[0];
  const isEmpty = (): boolean => read('SELECT count(*) FROM sqlite_schema') === 0;
  let isOurs = false;
  try {
    // A container may have no writable folder for temporary sort files.
    database.exec('PRAGMA temp_store = MEMORY');
    if (isEmpty()) {
      database.exec('BEGIN IMMEDIATE');
      if (isEmpty())
        database.exec(`${schema} PRAGMA application_id = ${applicationId}; PRAGMA user_version = ${version}`);
      database.exec('COMMIT');
    }
    if (read('PRAGMA application_id') !== applicationId) return { kind: 'foreign' };
    const found = Number(read('PRAGMA user_version'));
    isOurs = found === version || found in earlier;
    return isOurs ? database : { kind: 'version', version: found };
  } finally {
    if (!isOurs) database.close();
  }
}

function transact(
  database: DatabaseSync,
  { isWrite, steps }: Transaction,
  { version, earlier }: SqlFile,
): SqlResult {
  database.exec(isWrite ? 'BEGIN IMMEDIATE' : 'BEGIN');
  try {
    // Read the version in each transaction, because another process may migrate the file at any time.
    const found = Number(database.prepare('PRAGMA user_version').get()?.user_version);
    const format = earlier[found];
    if (found !== version && format === undefined) return { kind: 'version', version: found };
    if (format !== undefined)
      database.exec(isWrite ? `${format.migration} PRAGMA user_version = ${version}` : format.views);
    let rows: SqlRow[] = [];
    for (const { sql, values = [[]] } of steps) {
      const statement = database.prepare(sql);
      rows = values.flatMap((each) => statement.all(...each));
    }
    if (isWrite) database.exec('COMMIT');
    return { kind: 'done', rows };
  } finally {
    if (database.isTransaction) database.exec('ROLLBACK');
  }
}
