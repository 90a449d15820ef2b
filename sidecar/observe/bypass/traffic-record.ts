// What a sidecar has seen of its pod's traffic. It is saved in the pod's state folder and persists across restarts.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod/mini';
import { toBypassFix } from '../../../lib/agent-env/bypass-fix.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { SavedFile } from '../../../lib/state-file/saved-file.ts';
import { BYPASS_MEMORY_MS, type BypassConnection, type PodTraffic } from '../../../lib/wire/pod-traffic.ts';
import type { JudgedSighting } from './address-matcher.ts';

const FILE = 'pod-traffic.json';

/** Unix time in milliseconds. */
const TIME = z.int().check(z.nonnegative());

const SAVED_TRAFFIC = z.object({
  format: z.literal(1),
  startedAtMs: TIME,
  changedAtMs: TIME,
  hasCalled: z.boolean(),
  excused: z.array(z.string()),
  sightings: z.array(
    z.object({
      upstream: z.string(),
      address: z.string(),
      certainty: z.enum(['sure', 'hint']),
      isAtProvider: z.boolean(),
      seenAtMs: TIME,
    }),
  ),
});

type SavedTraffic = z.infer<typeof SAVED_TRAFFIC>;

/** What is known about the clients that have called this process. */
export type Callers = {
  readonly hasCalled: boolean;
  /**
   * Providers for which a direct connection is expected, because one of these clients is known to contact them for
   * purposes other than model calls.
   */
  readonly excused: readonly string[];
};

const DETECTION_PAGE = 'docs/kubernetes/security.md#bypass-detection';

/**
 * Records the suspected bypass connections (sightings) of one pod. It logs when a sighting begins and when it expires.
 */
export class TrafficRecord {
  readonly #file: SavedFile;
  readonly #clock: Clock;
  readonly #log: Log;
  #saved: SavedTraffic;
  #isFenceOpen = false;

  /** Loads the record from the folder, or starts empty if the file is missing or damaged. */
  static async open(folder: string, clock: Clock, log: Log): Promise<TrafficRecord> {
    const file = new SavedFile(join(folder, FILE), 'bypass detections', log);
    const atMs = clock.wallMs();
    const saved = await readFile(file.path, 'utf8')
      .then((text) => SAVED_TRAFFIC.parse(JSON.parse(text)))
      .catch(
        (): SavedTraffic => ({
          format: 1,
          startedAtMs: atMs,
          changedAtMs: atMs,
          hasCalled: false,
          excused: [],
          sightings: [],
        }),
      );
    return new TrafficRecord(file, saved, clock, log);
  }

  private constructor(file: SavedFile, saved: SavedTraffic, clock: Clock, log: Log) {
    this.#file = file;
    this.#saved = saved;
    this.#clock = clock;
    this.#log = log;
  }

  /** One sighting per upstream and certainty level, oldest first. */
  get sightings(): readonly JudgedSighting[] {
    return this.#saved.sightings;
  }

  /** The summary for the control plane. */
  get traffic(): PodTraffic {
    return { ...toTraffic(this.#saved), ...(this.#isFenceOpen && { isFenceOpen: true }) };
  }

  /** Records a new result of the fence's canary. It is not saved, because each process probes when it starts. */
  setFenceOpen(isOpen: boolean): void {
    this.#isFenceOpen = isOpen;
    this.#saved = {
      ...this.#saved,
      changedAtMs: Math.max(this.#clock.wallMs(), this.#saved.changedAtMs + 1),
    };
    this.#file.keep(JSON.stringify(this.#saved));
  }

  /** Adds the current sightings, and forgets those that have not been seen for BYPASS_MEMORY_MS. */
  add(seen: readonly JudgedSighting[], callers: Callers): void {
    const before = this.#saved;
    const wallMs = this.#clock.wallMs();
    const excused = [...new Set([...before.excused, ...callers.excused])];
    // Dismiss earlier sightings too, because a client may connect to the provider before its first call identifies it.
    const sightings = new Map(downgradeExcused(before.sightings, excused).map((each) => [keyOf(each), each]));
    for (const each of downgradeExcused(seen, excused)) {
      const known = sightings.get(keyOf(each));
      if (known === undefined) this.#log.warn(toWarning(each), toSighting(each));
      // Keep the first address, because every change causes a write to etcd and a policy status update.
      sightings.set(keyOf(each), { ...(known ?? each), seenAtMs: wallMs });
    }
    for (const [key, each] of sightings) {
      if (Math.abs(wallMs - each.seenAtMs) < BYPASS_MEMORY_MS) continue;
      sightings.delete(key);
      this.#log.info('no further connections have bypassed the sidecar', toSighting(each));
    }
    const hasCalled = before.hasCalled || callers.hasCalled;
    const after = { ...before, hasCalled, excused, sightings: [...sightings.values()] };
    const isSame = JSON.stringify(toTraffic(after)) === JSON.stringify(toTraffic(before));
    this.#saved = isSame ? after : { ...after, changedAtMs: Math.max(wallMs, before.changedAtMs + 1) };
    if (!isSame || seen.length > 0) this.#file.keep(JSON.stringify(this.#saved));
  }

  /** Resolves once all pending writes have finished. Never rejects. */
  close(): Promise<void> {
    this.#file.keep(JSON.stringify(this.#saved));
    return this.#file.close();
  }
}

function toWarning(sighting: JudgedSighting): string {
  if (sighting.certainty === 'hint')
    return `calls may be bypassing the sidecar: the pod connects to the address of an upstream, which other sites may share (${DETECTION_PAGE})`;
  const overHttp = `configure the agent to read its base URL from the environment, or use the annotation flyball.dev/capture (${DETECTION_PAGE})`;
  return `calls are bypassing the sidecar and all limits: ${toBypassFix(sighting, overHttp)}`;
}

function downgradeExcused<Seen extends JudgedSighting>(
  seen: readonly Seen[],
  providers: readonly string[],
): readonly Seen[] {
  return seen.map((each) =>
    each.isAtProvider && providers.includes(each.upstream) ? { ...each, certainty: 'hint' } : each,
  );
}

function toTraffic({ startedAtMs, changedAtMs, hasCalled, sightings }: SavedTraffic): PodTraffic {
  const [past, mayGoPast] = ['sure', 'hint'].map((wanted) =>
    sightings.find(({ certainty }) => certainty === wanted),
  );
  return {
    changedAtMs,
    ...(past && { past: toSighting(past) }),
    ...(mayGoPast && { mayGoPast: toSighting(mayGoPast) }),
    ...(!hasCalled && { unusedSinceMs: startedAtMs }),
  };
}

function toSighting({ upstream, address }: BypassConnection): BypassConnection {
  return { upstream, address };
}

function keyOf({ certainty, upstream }: JudgedSighting): string {
  return `${certainty} ${upstream}`;
}
