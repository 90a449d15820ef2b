// Polls the notices of a process and sends the changes to every receiver. It never blocks calls.

import type { Approval } from '../../core/approvals/approval.ts';
import type { HistoryReader } from '../../core/history/usage-history.ts';
import { ActiveNotices } from '../../core/notices/active-notices.ts';
import { toApprovalNotices } from '../../core/notices/approval-notices.ts';
import { type BudgetContext, toBudgetNotices } from '../../core/notices/budget-notices.ts';
import type { Notice } from '../../core/notices/notice.ts';
import { RunawayNotices, type RunawayReport } from '../../core/notices/runaway-notices.ts';
import { type MissedPod, toSidecarNotices } from '../../core/notices/sidecar-notices.ts';
import { toStopNotices } from '../../core/notices/stop-notices.ts';
import { type BudgetLoss, WriteOffNotices } from '../../core/notices/write-off-notices.ts';
import type { StopAction } from '../../core/stops/stop-action.ts';
import type { LimitsSource } from '../../core/view/limit-view.ts';
import { inSteps } from '../runtime/in-steps.ts';
import type { Lifecycle } from '../runtime/lifecycle.ts';
import { within } from '../runtime/wait.ts';
import { AgentLookup } from './agent-lookup.ts';
import { AlertmanagerChannel, toAlertsUrl } from './alertmanager-channel.ts';
import type { Channel, Origin } from './channel.ts';
import type { NoticeSettings, SlackWebhook } from './notice-settings.ts';
import { Receiver, type ReceiverParts } from './receiver.ts';
import type { SentNotices } from './sent-notices.ts';
import { SlackChannel } from './slack-channel.ts';

export type SenderParts = Pick<ReceiverParts, 'egress' | 'clock' | 'log' | 'metrics'> &
  Pick<BudgetContext, 'keeper' | 'toCommand'> &
  Pick<Origin, 'ownNamespace'> & {
    /** The default for the setting `noticeSource`. */
    readonly source: string;
    readonly sent: SentNotices;
    /** The limits that this process tracks. */
    readonly limits: LimitsSource;
    /** The usage history. Without it, notices about shared budgets name no agents. */
    readonly history?: Pick<HistoryReader, 'query'>;
    /** The open approval requests. */
    approvals(): readonly Approval[];
    /** Ids of the budgets that other processes track. */
    elsewhere(): ReadonlySet<string>;
    stops(): readonly StopAction[];
    /** Set only for an operator. */
    readonly missedPods?: (() => readonly MissedPod[]) | undefined;
  };

/** The result of the last budget check. `dueMs` is the time of the next check. */
type BudgetReading = {
  readonly notices: readonly Notice[];
  readonly elsewhere: ReadonlySet<string>;
  dueMs: number;
};

const TICK_MS = 250;
const POLL_MS = 1_000;

/** The pause between budget checks, per key. It limits the CPU time that these checks take away from calls. */
const REST_MS = 0.3;
const MAX_REST_MS = 30_000;

/** Timeout for the final delivery attempts during shutdown. */
export const CLOSE_MS = 2_000;

export class NoticeSender {
  readonly #parts: SenderParts;
  readonly #channels: readonly Channel[];
  readonly #board = new ActiveNotices();
  readonly #runaways: RunawayNotices;
  readonly #agents: AgentLookup | undefined;
  readonly #writeOffs: WriteOffNotices;
  readonly #sending = new Map<Channel, Promise<void>>();
  readonly #closed = new AbortController();
  #budgets: BudgetReading = { notices: [], elsewhere: new Set(), dueMs: 0 };
  #nextPollMs = 0;
  #isClosing = false;
  #polling: Promise<void> | undefined;

  constructor(settings: NoticeSettings, parts: SenderParts) {
    const shared = {
      ...parts,
      source: settings.noticeSource ?? parts.source,
      runbook: settings.noticeRunbook,
      page: settings.pageUrl,
      keys: settings.noticeKeys?.reveal() ?? [],
      signal: this.#closed.signal,
    };
    this.#parts = parts;
    this.#runaways = new RunawayNotices(parts.toCommand);
    this.#agents = parts.history && new AgentLookup(parts.history, parts.clock);
    this.#writeOffs = new WriteOffNotices(parts.toCommand);
    this.#channels = [
      ...groupByUrl(settings.noticeSlack?.reveal() ?? []).map(
        ({ url, namespaces }) => new SlackChannel(new Receiver('slack', url, shared), shared, namespaces),
      ),
      ...(settings.noticeAlertmanager?.reveal() ?? []).map(
        (url) => new AlertmanagerChannel(new Receiver('alertmanager', toAlertsUrl(url), shared), shared),
      ),
    ];
  }

  /** Starts polling on a timer, until the lifecycle stops. */
  start(lifecycle: Lifecycle): void {
    const timer = this.#parts.clock.every(TICK_MS, () => void this.tick());
    const stop = (): Promise<void> => {
      timer.cancel();
      return this.close();
    };
    lifecycle.onStop('notices', stop, 2 * CLOSE_MS);
  }

  runaway(namespace: string, report: RunawayReport): void {
    this.#runaways.add(namespace, report, this.#parts.clock.wallMs());
  }

  writtenOff(loss: BudgetLoss): void {
    this.#writeOffs.add(loss);
  }

  /**
   * Polls for notices and sends those that are due. Resolves when all running delivery attempts have ended. Never
   * rejects.
   */
  async tick(): Promise<void> {
    if (this.#parts.clock.nowMs() >= this.#nextPollMs) await this.#poll();
    for (const channel of this.#channels) {
      if (this.#sending.has(channel)) continue;
      this.#sending.set(
        channel,
        channel.send(false).finally(() => this.#sending.delete(channel)),
      );
    }
    await Promise.all(this.#sending.values());
  }

  /** Polls once more, then sends pending notices for up to CLOSE_MS. */
  async close(): Promise<void> {
    const polled = this.#pollLast();
    const sendLast = async (channel: Channel): Promise<void> => {
      await polled;
      await this.#sending.get(channel);
      await channel.send(true);
    };
    await within(this.#parts.clock, CLOSE_MS, Promise.all(this.#channels.map(sendLast)));
    this.#closed.abort();
  }

  async #pollLast(): Promise<void> {
    await this.#polling;
    this.#budgets.dueMs = 0;
    this.#isClosing = true;
    await this.#poll();
  }

  /** Polls the notices. Concurrent callers share one poll. Never rejects. */
  #poll(): Promise<void> {
    this.#polling ??= this.#read()
      .catch((error: unknown) => this.#parts.log.error('failed to read notices', { error }))
      .finally(() => {
        this.#polling = undefined;
      });
    return this.#polling;
  }

  async #readBudgets(nowMs: number): Promise<void> {
    const { limits, clock, elsewhere } = this.#parts;
    const before = elsewhere();
    const { notices, keys } = await inSteps(
      toBudgetNotices(limits, { ...this.#parts, wallMs: clock.wallMs() }),
    );
    const dueMs = nowMs + Math.min(MAX_REST_MS, REST_MS * keys);
    // Include the sets from before and after the read, because a budget that changed owner during the read was skipped.
    this.#budgets = { notices, elsewhere: new Set([...before, ...elsewhere()]), dueMs };
  }

  async #read(): Promise<void> {
    const { clock, stops, approvals, toCommand } = this.#parts;
    const nowMs = clock.nowMs();
    this.#nextPollMs = nowMs + POLL_MS;
    if (nowMs >= this.#budgets.dueMs) await this.#readBudgets(nowMs);
    const wallMs = clock.wallMs();
    const all = [
      ...toStopNotices(stops(), toCommand, wallMs),
      ...toSidecarNotices(this.#parts.missedPods?.() ?? [], toCommand, wallMs),
      ...this.#runaways.at(wallMs),
      ...this.#writeOffs.at(wallMs),
      ...toApprovalNotices(approvals(), toCommand, wallMs),
      ...(this.#agents?.complete(this.#budgets.notices, this.#isClosing) ?? this.#budgets.notices),
    ];
    const changes = this.#board.update(all, this.#budgets.elsewhere);
    for (const channel of this.#channels) channel.accept(changes, this.#board.active);
  }
}

/** Returns each URL once, so that it has one queue and one rate. `namespaces` is undefined if it gets all notices. */
function groupByUrl(webhooks: readonly SlackWebhook[]): { url: URL; namespaces: string[] | undefined }[] {
  const byUrl = Map.groupBy(webhooks, (each) => (each instanceof URL ? each : each.url).href);
  return [...byUrl].map(([href, same]) => {
    const namespaces = same.flatMap((each) => (each instanceof URL ? [] : each.namespace));
    return { url: new URL(href), namespaces: namespaces.length === same.length ? namespaces : undefined };
  });
}
