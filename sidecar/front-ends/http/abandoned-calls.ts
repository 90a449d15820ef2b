// Decides what happens to a model call whose connection closes early. If its provider is known to continue generating,
// the sidecar drains the response: it reads and discards the rest, to learn the usage that the provider bills. At any
// other provider, reading further could keep the call running at the user's expense. There the sidecar reads only a
// short tail, and only if the model may have finished, so that the usage is about to arrive.

import {
  type AfterDisconnect,
  type DisconnectRecord,
  disconnectRecordOf,
} from '../../../core/providers/disconnects.ts';
import { providerAtHost } from '../../../core/providers/hosts.ts';
import type { Clock, Timer } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { isLoopback } from '../../../lib/runtime/loopback.ts';
import type { Upstream } from '../../upstream/upstream.ts';

/** Maximum number of responses drained concurrently. Each occupies an upstream connection, but no additional memory. */
export const MAX_DRAINS = 256;

/** How long a response is drained. It equals the default timeout of OpenAI's and Anthropic's SDKs. */
export const MAX_DRAIN_MS = 10 * 60_000;

/** How long the tail of a stream is read. */
export const MAX_TAIL_MS = 2_000;

/** How much output a tail may contain. It is enough for a few short tool calls after the one that the client left at. */
export const MAX_TAIL_OUTPUT_BYTES = 1_024;

/** Users often point the base URL of these providers at another provider or at a gateway. */
const OFTEN_REDIRECTED: ReadonlySet<string> = new Set(['openai', 'anthropic']);

type KnownUpstream = Pick<Upstream, 'name' | 'origin' | 'paths' | 'service'>;

/** Tracks what each upstream does after a disconnect, and bounds the number and duration of drains. */
export class AbandonedCalls {
  readonly #clock: Clock;
  readonly #log: Pick<Log, 'warn'>;
  /**
   * Keyed by the upstream's `paths` object, because a signed call uses a copy of the upstream that shares this object.
   */
  readonly #records = new WeakMap<Upstream['paths'], { readonly record: DisconnectRecord | undefined }>();
  readonly #reported = new WeakSet<Upstream['paths']>();
  /** The timer of each drain, keyed by the function that aborts the drain. */
  readonly #drains = new Map<() => void, Timer>();
  #isClosed = false;

  constructor(log: Pick<Log, 'warn'>, clock: Clock) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Returns whether the upstream stops or continues generating when the connection of a call closes. */
  afterDisconnect(upstream: KnownUpstream, isStreamed: boolean): AfterDisconnect {
    const { record } = this.#records.getOrInsertComputed(upstream.paths, () => ({
      record: disconnectRecordOf(providerOf(upstream) ?? ''),
    }));
    return (isStreamed ? record?.streamed : record?.nonStreamed) ?? 'unknown';
  }

  /**
   * Logs a warning, once per upstream, that a call ended early and that the upstream may still generate and bill it.
   */
  reportUnknown({ name, paths }: KnownUpstream): void {
    if (this.#reported.has(paths)) return;
    this.#reported.add(paths);
    this.#log.warn(
      'a call ended early, but the upstream may continue to generate and bill the response: such calls are charged their estimated cost, or their maximum cost under a strict limit',
      { upstream: name },
    );
  }

  /**
   * Registers a drain. `abort` is called after `maxMs`, or at shutdown. Returns the function to call when the
   * drain has ended, or undefined if no drain may start now.
   */
  startDrain(abort: () => void, maxMs = MAX_DRAIN_MS): (() => void) | undefined {
    if (this.#isClosed || this.#drains.size >= MAX_DRAINS) return undefined;
    this.#drains.set(abort, this.#clock.after(maxMs, abort).unref());
    return () => {
      this.#drains.get(abort)?.cancel();
      this.#drains.delete(abort);
    };
  }

  /** Aborts all drains and allows no new one. Call it when the grace period of a shutdown has ended. */
  close(): void {
    this.#isClosed = true;
    for (const abort of [...this.#drains.keys()]) abort();
  }
}

/**
 * Returns the provider that serves an upstream, or undefined for a gateway. An unknown host that serves OpenAI's or
 * Anthropic's API is treated as a gateway. The exception is a local host that is configured under the provider's own
 * name, because local model servers are set up that way.
 */
function providerOf({ name, origin, service }: KnownUpstream): string | undefined {
  if (!OFTEN_REDIRECTED.has(service.name ?? '')) return service.name;
  const host = new URL(origin).hostname.replace(/^\[|\]$/g, '');
  if (isLoopback(host)) return name === service.name ? name : undefined;
  return providerAtHost(host)?.name;
}
