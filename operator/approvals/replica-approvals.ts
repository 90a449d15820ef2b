// Wires up approvals at a replica: the stored requests, the webhook, and the port for signed answers.

import { ApprovalKeeper, type KeeperParts } from '../../admin/approval-keeper.ts';
import type { Approval } from '../../core/approval/approval.ts';
import type { Clock } from '../../runtime/clock.ts';
import { closeServer } from '../../runtime/close-server.ts';
import type { Lifecycle } from '../../runtime/lifecycle.ts';
import { listen } from '../../runtime/listen.ts';
import type { Log } from '../../runtime/log.ts';
import { Problem } from '../../runtime/problem.ts';
import { writeHostPort } from '../../runtime/setting-parsers.ts';
import type { ControlMetrics } from '../metrics.ts';
import type { Store } from '../store/store.ts';
import { createAnswerServer } from './answer-server.ts';
import { Notifier } from './notifier.ts';
import { EtcdApprovalStore } from './stored-books.ts';
import type { WebhookSettings } from './webhook-settings.ts';
import { WebhookSigner } from './webhook-signer.ts';

export type ApprovalParts = Pick<KeeperParts, 'budgets'> & {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: ControlMetrics;
  /** True at the one replica that sends the webhooks. */
  isResponsible(): boolean;
};

const SWEEP_MS = 60_000;
const CLOSE_GRACE_MS = 2_000;

export class ReplicaApprovals {
  readonly keeper: ApprovalKeeper;
  readonly #parts: ApprovalParts;
  readonly #store: EtcdApprovalStore;

  constructor(parts: ApprovalParts) {
    const answered = ({ id, state, by, policy }: Approval): void => {
      const command = state === 'denied' ? 'deny' : 'approve';
      parts.log.warn('an approval request was answered', { command, policy, name: by, value: id });
    };
    this.#parts = parts;
    this.#store = new EtcdApprovalStore(parts.store);
    this.keeper = new ApprovalKeeper({ ...parts, store: this.#store, answered });
  }

  /** Resolves to the port for signed answers, if there is one. Rejects with a Problem for invalid settings. */
  start(settings: WebhookSettings, lifecycle: Lifecycle): Promise<number | undefined> {
    const { clock, log, metrics } = this.#parts;
    const store = this.#store;
    lifecycle.onStop('approvals', store.watch(), 0);
    const sweeper = setInterval(() => {
      store
        .sweep(clock.wallMs())
        .catch((error) => log.debug('ended approval requests were not deleted', { error }));
    }, SWEEP_MS).unref();
    lifecycle.onStop('approval sweeper', () => clearInterval(sweeper), 0);
    metrics.openApprovals.observe((set) => set({}, store.open(clock.wallMs()).length));
    return this.#startWebhook(settings, lifecycle);
  }

  async #startWebhook(
    { approvalUrl: url, approvalListen: address, approvalKeyFile: file }: WebhookSettings,
    lifecycle: Lifecycle,
  ): Promise<number | undefined> {
    const { clock, log } = this.#parts;
    if ((file === undefined) !== (url === undefined && address === undefined))
      throw new Problem(
        'INVALID',
        '--approval-key-file goes with --approval-url or --approval-listen: give both',
      );
    if (file === undefined) return undefined;
    const signer = new WebhookSigner(file, clock);
    // Fail on a bad key file at startup, not while a call waits for approval.
    await signer.sign('', '');
    const notifier = url && new Notifier({ ...this.#parts, store: this.#store, url, signer });
    lifecycle.onStop('approval notifier', () => notifier?.close(), 0);
    if (address === undefined) return undefined;
    const server = createAnswerServer({ keeper: this.keeper, signer, log });
    const port = await listen(server, address.host, address.port).catch(() => {
      throw new Problem(
        'UNAVAILABLE',
        `cannot listen on ${writeHostPort(address)}: choose another --approval-listen`,
      );
    });
    server.on('error', (error) => log.warn('the port for signed answers failed', { error }));
    lifecycle.onStop('answer server', () => closeServer(server, CLOSE_GRACE_MS), CLOSE_GRACE_MS);
    return port;
  }
}
