// Runs the doctor as a user would, and executes its fixes exactly as printed.

import { setTimeout as pause } from 'node:timers/promises';
import type { Diagnosis } from '../cli/doctor/checks.ts';
import type { Cluster } from './cluster/cluster.ts';
import type { ProgramFailure } from './cluster/program.ts';
import type { Placeholders } from './manual.ts';

const ROOT = new URL('../', import.meta.url).pathname;

/** Long enough for a busy machine. */
const PATIENCE_MS = 300_000;

export type Examined = { readonly code: number | null; readonly found: readonly Diagnosis[] };

/** The user's input to a fix. */
export type Person = {
  /** A substring of the finding's `where`, to select one of several findings from the same check. */
  readonly at?: string;
  /** Recreates the problem before each doctor run, in case something else fixes it first. */
  readonly provoke?: () => Promise<unknown>;
  readonly placeholders?: Placeholders;
  /** A sed script that simulates the user's changes in `kubectl edit`. */
  readonly edit?: string;
  /** For a fix that only shows the cause: the expected output, and the user's repair. */
  readonly reads?: { readonly cause: RegExp; readonly mend: () => Promise<unknown> };
};

/**
 * Runs the doctor and its fixes. test/cli/doctor/fixes.system.test.ts requires that some test calls `fix` or `runFix`
 * for every check.
 */
export class Doctor {
  readonly #cluster: Cluster;
  #looking: Promise<Examined> | undefined;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Runs the doctor. Concurrent callers share one run. Rejects if the doctor itself fails. */
  examine(): Promise<Examined> {
    this.#looking ??= this.#look().finally(() => {
      this.#looking = undefined;
    });
    return this.#looking;
  }

  /** Resolves to the finding of this check, once there is one. */
  named(check: string, at = '', provoke?: Person['provoke']): Promise<Diagnosis> {
    const see = (found: readonly Diagnosis[]) =>
      found.find((each) => each.check === check && each.where.includes(at));
    return this.#until(`${check} is not named at "${at}"`, see, provoke);
  }

  /** Resolves once the check no longer reports a finding at that location. */
  async gone(check: string, at = ''): Promise<void> {
    await this.#until(`${check} is still named at "${at}"`, (found) =>
      found.some((each) => each.check === check && each.where.includes(at)) ? undefined : true,
    );
  }

  /** Waits for the finding, runs its fix, and waits until the finding is gone. */
  async fix(check: string, person: Person = {}): Promise<void> {
    await this.runFix(check, person);
    await this.gone(check, person.at);
  }

  /** Like `fix`, but does not wait until the finding is gone. */
  async runFix(check: string, { at, provoke, placeholders = {}, edit, reads }: Person = {}): Promise<void> {
    const finding = await this.named(check, at, provoke);
    const command = Object.entries(placeholders).reduce(
      (text, [placeholder, value]) => text.replaceAll(placeholder, value),
      finding.fix,
    );
    const editor = edit === undefined ? 'false' : `sed -i -E -e "${edit}"`;
    const run = () =>
      this.#cluster.run('sh', ['-ec', `cd "$0"; export KUBE_EDITOR="$1"; ${command}`, ROOT, editor]);
    let printed = await run();
    if (reads === undefined) return;
    for (const endMs = performance.now() + PATIENCE_MS; !reads.cause.test(printed); printed = await run()) {
      if (performance.now() > endMs)
        throw new Error(`the fix of ${check} shows no ${reads.cause}: ${printed}`);
      await pause(1_000);
    }
    await reads.mend();
  }

  async #look(): Promise<Examined> {
    const ended = await this.#cluster.run('kubectl', ['flyball', 'doctor', '--json']).then(
      (printed) => ({ code: 0, printed }),
      (failure: ProgramFailure) => (failure.code === 1 ? failure : Promise.reject(failure)),
    );
    const lines = ended.printed.split('\n').filter((line) => line !== '');
    return { code: ended.code, found: lines.map((line) => JSON.parse(line) as Diagnosis) };
  }

  async #until<Seen>(
    failure: string,
    see: (found: readonly Diagnosis[]) => Seen | undefined,
    provoke?: Person['provoke'],
  ): Promise<Seen> {
    for (const endMs = performance.now() + PATIENCE_MS; ; await pause(500)) {
      await provoke?.();
      // The doctor fails if an API is removed while it runs.
      const examined = await this.examine().catch(String);
      const seen = typeof examined === 'string' ? undefined : see(examined.found);
      if (seen !== undefined) return seen;
      if (performance.now() > endMs) throw new Error(`${failure}: ${JSON.stringify(examined)}`);
    }
  }
}
