// Saves the approvals that permanently trust an address. Each has its own file, so processes never overwrite each other.

import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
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
      .flatMap((id) => this.readSigned(id)?.approval ?? [])
      .sort((a, b) => a.answeredMs - b.answeredMs);
  }

  /** Returns one approval with its unverified signature; undefined if its file is damaged or has another format. */
  readSigned(id: string): { readonly approval: Approval; readonly signature: unknown } | undefined {
    const { format, approval: data, signature } = mapOf(attempt(() => this.#parse(id)));
    const [approval] = parseApprovals(format === FORMAT ? [data] : []);
    if (approval?.id !== id || approval.remember !== 'always' || approval.budget !== undefined)
      return undefined;
    return { approval: { ...approval, state: 'used', claim: '' }, signature };
  }

  /** @throws If the file cannot be written. */
  save(approval: Approval, signature: string | undefined): void {
    makeFolderSync(this.#folder);
    const text = JSON.stringify({ format: FORMAT, approval, signature });
    // A running process reads each file only once, so it must never see half of one.
    const path = this.#pathOf(approval.id);
    writeFileSync(`${path}.tmp`, text, { mode: 0o600 });
    renameSync(`${path}.tmp`, path);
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
