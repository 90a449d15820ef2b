// Saves the decisions for held and denied calls, so that `flyball explain` can find them after `flyball run` has ended.
// They are stored in two size-limited files in the state folder. The files use the decision log format, so they
// contain no prompts, arguments or keys.

import { appendFileSync, existsSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolderSync } from '../../lib/runtime/make-folder.ts';
import type { LogEntry } from '../../sidecar/observe/records/decision-log.ts';
import type { LogLine } from '../../sidecar/observe/records/log-line.ts';

/** File names, newest first. */
const FILES = ['decisions.jsonl', 'decisions.1.jsonl'] as const;
const MAX_FILE_BYTES = 4 * 2 ** 20;

/** Maximum decisions for each write. In a flood of denials, only the newest are saved. */
const MAX_PENDING = 100;
const WRITE_MS = 500;

/**
 * The maximum number of allowed calls to track. Their settle lines are written when the command ends. If there are
 * more, the newest are kept.
 */
const MAX_OPEN = 1_000;

/** Saves the decisions of one run. Write errors are ignored. */
export class SavedDecisions {
  readonly #folder: string | undefined;
  /** Looks up a recent decision. */
  readonly #find: (id: string) => LogEntry | undefined;
  #pending: string[] = [];
  #open: string[] = [];
  #timer: NodeJS.Timeout | undefined;

  constructor(folder: string | undefined, find: (id: string) => LogEntry | undefined) {
    this.#folder = folder;
    this.#find = find;
  }

  keep(id: string): void {
    this.#pending.push(id);
    if (this.#pending.length > MAX_PENDING) this.#pending.shift();
    this.#timer ??= setTimeout(() => this.#writePending(), WRITE_MS).unref();
  }

  /** Flushes the pending decisions and adds the settle lines. Call it when the command has ended. */
  end(): void {
    this.#writePending();
    this.#write(this.#open.flatMap((id) => this.#find(id)?.settle ?? []));
  }

  #writePending(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const decisions = this.#pending.flatMap((id) => this.#find(id)?.decision ?? []);
    this.#pending = [];
    const allowed = decisions.filter(({ outcome }) => outcome !== 'deny').map(({ id }) => id);
    this.#open = [...this.#open, ...allowed].slice(-MAX_OPEN);
    this.#write(decisions);
  }

  #write(lines: readonly LogLine[]): void {
    if (this.#folder === undefined || lines.length === 0) return;
    const [newer, older] = FILES.map((name) => join(this.#folder ?? '', name)) as [string, string];
    try {
      makeFolderSync(this.#folder);
      if ((statSync(newer, { throwIfNoEntry: false })?.size ?? 0) > MAX_FILE_BYTES) renameSync(newer, older);
      appendFileSync(newer, lines.map((line) => `${JSON.stringify(line)}\n`).join(''), { mode: 0o600 });
    } catch {
      // Ignore write errors: only `flyball explain` needs these lines, and it reports a missing decision.
    }
  }
}

/** Returns the saved decision files that exist, newest first. */
export function savedDecisionFiles(folder: string): string[] {
  return FILES.map((name) => join(folder, name)).filter(existsSync);
}
