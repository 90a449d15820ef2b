// Wires up the web UI's data at a replica: receives the reports of sidecars, and responds to other replicas.

import type { Approval } from '../../core/approvals/approval.ts';
import { listBlocked } from '../../core/page/blocked.ts';
import type { Blocked } from '../../core/page/page-api.ts';
import type { StopTarget } from '../../core/policy/stop-rule.ts';
import type { Admin } from '../../lib/admin/admin.ts';
import { readUsage } from '../../lib/wire/usage-message.ts';
import { LimitSampler } from '../../web/server/limit-sampler.ts';
import { parseMoment } from '../../web/server/page-input.ts';
import type { PageSource } from '../../web/server/page-source.ts';
import { listAgents } from '../agent-records.ts';
import type { ReplicaHistory } from '../history/replica-history.ts';
import type { ControlReplicaOptions } from '../replica-options.ts';
import { matchesRunningAgent, withActiveNames } from '../running-agents.ts';
import type { OwnedShards } from '../shards/owned-shards.ts';
import type { DelayStatus } from '../sidecars/owner-delay.ts';
import type { SidecarIdentity } from '../sidecars/sidecar-hello.ts';
import { type SidecarStream, toResponse, type UsageOrActivity } from '../sidecars/sidecar-stream.ts';
import { ActivityBoard } from './activity-board.ts';
import { LimitExchange } from './limit-exchange.ts';
import { createPageSource, type ShownReplica } from './page-source.ts';

/**
 * Sidecars report every 2 s. Above about 700 sidecars the interval grows, to 30 s at 10,000. No call waits for these
 * reports, so an overloaded replica asks for fewer.
 */
const PACE = { shortestMs: 2_000, overloadedMs: 15_000, msPerSidecar: 3, longestMs: 30_000 };

export class PageData {
  readonly source: PageSource;
  readonly agents: Admin['agents'];
  /** The response to `GET /v1/blocked?timeZone=`. */
  readonly listBlocked: (query: URLSearchParams) => Promise<Blocked[]>;
  /** Whether a stop on this target applies to any agent that is running now. */
  readonly matchesRunningAgent: (target: StopTarget) => boolean;
  readonly #history: ReplicaHistory;
  readonly #board = new ActivityBoard();
  readonly #sampler: LimitSampler;
  readonly #limits: LimitExchange;
  readonly #onActivity: ControlReplicaOptions['onActivity'];
  readonly #isOverloaded: () => boolean;
  #stopReplying: (() => void) | undefined;

  constructor(
    replica: ShownReplica & { readonly sidecarServer: { readonly delay: DelayStatus } },
    shards: OwnedShards,
    history: ReplicaHistory,
    options: ControlReplicaOptions,
  ) {
    this.#history = history;
    this.#onActivity = options.onActivity;
    this.#isOverloaded = () => replica.sidecarServer.delay.overload !== undefined;
    this.#sampler = new LimitSampler(shards, options.clock);
    this.#limits = new LimitExchange({
      ...options,
      folder: '',
      own: () => this.#sampler.read(),
      members: () => [...(replica.state.cluster?.members.keys() ?? [])],
    });
    const pods = () => withActiveNames(options.agentPods?.() ?? [], replica.state.sidecars);
    this.matchesRunningAgent = (target) =>
      matchesRunningAgent(target, {
        pods: pods(),
        sidecars: replica.state.sidecars,
        activity: this.#board.agents,
      });
    this.agents = async (namespace) => {
      const live = {
        pods: pods(),
        policies: shards.policies,
        activity: this.#board.agents,
      };
      return listAgents({ ...live, history: history.reader, clock: options.clock }, namespace);
    };
    this.listBlocked = async (query) =>
      listBlocked(await this.source.state(), parseMoment(query, options.clock.wallMs()));
    this.source = createPageSource(replica, {
      ...options,
      history: this.#history.reader,
      board: this.#board,
      limits: this.#limits,
      policies: () => shards.policies,
    });
  }

  /** The report interval that sidecars are instructed to use. */
  get reportEveryMs(): number {
    const shortestMs = this.#isOverloaded() ? PACE.overloadedMs : PACE.shortestMs;
    return Math.min(PACE.longestMs, Math.max(shortestMs, PACE.msPerSidecar * this.#board.sidecars));
  }

  /** See `Approval.isWaiting`. */
  isWaiting(request: Approval): boolean {
    return this.#board.isWaiting(request);
  }

  begin(): void {
    this.#history.begin();
    this.#sampler.start();
    this.#stopReplying = this.#limits.begin();
  }

  /**
   * Handles a sidecar's usage or activity report.
   *
   * @throws Problem (INVALID, TOO_LARGE) that names the invalid field.
   */
  handleReport(stream: SidecarStream, sidecar: SidecarIdentity, message: UsageOrActivity): void {
    if (message.case === 'activity') {
      const agents = this.#board.post(sidecar, stream, message.value.agents);
      this.#onActivity?.(sidecar, agents);
      return;
    }
    const { seq } = message.value;
    this.#history.enqueue(sidecar, readUsage(message.value), () => {
      if (!stream.isFull)
        stream.send(toResponse({ case: 'usageStored', value: { seq, reportEveryMs: this.reportEveryMs } }));
    });
  }

  ended(stream: SidecarStream, { instance }: SidecarIdentity): void {
    this.#board.ended(instance, stream);
  }

  /**
   * Stops collecting, and flushes the usage history. Call it after the sidecar streams have ended, and before the store
   * is closed. Never rejects.
   */
  readonly close = async (): Promise<void> => {
    this.#stopReplying?.();
    this.#sampler.stop();
    await this.#history.close();
  };
}
