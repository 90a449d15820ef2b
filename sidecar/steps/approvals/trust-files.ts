// Saves the approvals that permanently trust an address. Each has its own file, so processes never overwrite each other.

import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Approval } from '../../../core/approvals/approval.ts';
import { parseApprovals } from '../../../core/approvals/parse-approval.ts';
import { attempt } from '../../../core/common/attempt.ts';
import { mapOf } from '../../../core/common/plain-value.ts';
import { describeError } from '../../../lib/runtime/log.ts';
import { makeFolderSync } from '../../../lib/runtime/make-folder.ts';
import { Problem } from '../../../lib/runtime/problem.ts';

const FORMAT = 1;
const FILE_NAME = /^([\da-f]{1,64})\.json$/;

/** The folder `trusted-addresses/` in a state folder. */
export class TrustFiles {
  readonly #folder: string;

  constructor(stateFolder: string) {
    this.#folder = join(stateFolder, 'trusted-addresses');
  }

  /** Returns the ids of the saved approvals; empty if the folder cannot be read. */
  ids(): string[] {
    return (attempt(() => readdirSync(this.#folder)) ?? []).flatMap(
      (name) => FILE_NAME.exec(name)?.[1] ?? [],
    );
  }

  /** Returns the saved approvals, oldest first. Skips damaged files and those of another format. */
  read(): Approval[] {
    return this.ids()
      .flatMap((id) => {
        const { format, approval } = mapOf(attempt(() => this.#parse(id)));
        return parseApprovals(format === FORMAT ? [approval] : []).filter((each) => each.id === id);
      })
      .filter(({ remember, budget }) => remember === 'always' && budget === undefined)
      .map((approval): Approval => ({ ...approval, state: 'used', claim: '' }))
      .sort((a, b) => a.answeredMs - b.answeredMs);
  }

  /** @throws If the file cannot be written. */
  save(approval: Approval): void {
    makeFolderSync(this.#folder);
    writeFileSync(this.#pathOf(approval.id), JSON.stringify({ format: FORMAT, approval }), { mode: 0o600 });
  }

  /** @throws A Problem if the file exists and cannot be deleted. */
  delete(id: string): void {
    const path = this.#pathOf(id);
    try {
      rmSync(path, { force: true });
    } catch (error) {
      const { code, name } = describeError(error);
      throw new Problem(
        'UNAVAILABLE',
        `failed to withdraw approval ${id} (${code ?? name}), so its addresses are still trusted: delete ${path}`,
      );
    }
  }

  /** Accepts only the spelling that `save` writes, so that escapes cannot hide an address from an approver. */
  #parse(id: string): unknown {
    const text = readFileSync(this.#pathOf(id), 'utf8');
    const value: unknown = JSON.parse(text);
    return JSON.stringify(value) === text ? value : undefined;
  }

  #pathOf(id: string): string {
    return join(this.#folder, `${id}.json`);
  }
}
