// Wires up approvals at a replica: the stored requests, the webhook, and the port for signed verdicts.

import type { IncomingMessage, Server } from 'node:http';
import { text } from 'node:stream/consumers';
import { type Approval, REQUEST_MS } from '../../core/approvals/approval.ts';
import type { VerdictOutcome } from '../../core/approvals/approval-list.ts';
import { toApproverName } from '../../lib/admin/admin.ts';
import { ApprovalKeeper, type KeeperParts } from '../../lib/admin/approval-keeper.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { closeServer } from '../../lib/runtime/close-server.ts';
import { reportFull } from '../../lib/runtime/full-tables.ts';
import type { Lifecycle } from '../../lib/runtime/lifecycle.ts';
import { listen } from '../../lib/runtime/listen.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { createServer } from '../../lib/runtime/node-http.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { writeHostPort } from '../../lib/runtime/setting-parsers.ts';
import type { ControlMetrics } from '../metrics.ts';
import { parseJsonMap } from '../store/json-map.ts';
import type { Store } from '../store/store.ts';
import { EtcdApprovalStore } from './etcd-approval-store.ts';
import { Notifier } from './notifier.ts';
import type { WebhookSettings } from './webhook-settings.ts';
import { WebhookSigner } from './webhook-signer.ts';

export type ApprovalParts = Pick<KeeperParts, 'budgets' | 'onAdminEvent' | 'isWaiting'> & {
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: ControlMetrics;
  /** Whether this replica is the one that sends webhooks. */
  isResponsible(): boolean;
};

const SWEEP_MS = 60_000;
const CLOSE_GRACE_MS = 2_000;

type Parts = { readonly keeper: ApprovalKeeper; readonly signer: WebhookSigner; readonly log: Log };

type HttpReply = readonly [status: number, detail: string];

const PATH = '/v1/approvals/answer';
const MAX_BODY_BYTES = 4_096;
const MAX_CONNECTIONS = 128;
const TIMEOUT_MS = 5_000;

export class ReplicaApprovals {
  readonly keeper: ApprovalKeeper;
  readonly #parts: ApprovalParts;
  readonly #store: EtcdApprovalStore;

  constructor(parts: ApprovalParts) {
    const onVerdict = ({ id, state, by, policy }: Approval): void => {
      const command = state === 'denied' ? 'deny' : 'approve';
      parts.log.warn('an approval request received a verdict', { command, policy, name: by, value: id });
    };
    this.#parts = parts;
    this.#store = new EtcdApprovalStore(parts.store);
    this.keeper = new ApprovalKeeper({
      ...parts,
      store: this.#store,
      onVerdict,
      onFull: () => reportFull(parts.metrics, 'approvals'),
    });
  }

  /** The open requests, from the watch cache. */
  get open(): readonly Approval[] {
    return this.#store.open(this.#parts.clock.wallMs());
  }

  /**
   * Starts the approval components, and resolves to the port for signed verdicts, if there is one.
   *
   * @throws Problem if the settings are invalid.
   */
  start(settings: WebhookSettings, lifecycle: Lifecycle): Promise<number | undefined> {
    const { clock, log, metrics } = this.#parts;
    const store = this.#store;
    lifecycle.onStop('approvals', store.watch(), 0);
    const sweeper = clock.every(SWEEP_MS, () => {
      this.keeper
        .sweep()
        .then(() => store.sweepCalls(clock.wallMs()))
        .catch((error) => log.debug('failed to delete finished approval requests', { error }));
    });
    lifecycle.onStop('approval sweeper', () => sweeper.cancel(), 0);
    // A service always has deferred requests, so only those that were overlooked should raise the alert.
    const isOverdue = ({ isDeferred, askedMs }: Approval): boolean =>
      !isDeferred || clock.wallMs() >= askedMs + REQUEST_MS;
    metrics.openApprovals.observe((set) => set({}, this.open.filter(isOverdue).length));
    return this.#startWebhook(settings, lifecycle);
  }

  async #startWebhook(
    { approvalUrl: urls, approvalListen: address, approvalKeyFile: file }: WebhookSettings,
    lifecycle: Lifecycle,
  ): Promise<number | undefined> {
    const { clock, log } = this.#parts;
    if ((file === undefined) !== (urls === undefined && address === undefined))
      throw new Problem(
        'INVALID',
        '--approval-key-file must be used together with --approval-url or --approval-listen',
      );
    if (file === undefined) return undefined;
    const signer = new WebhookSigner(file, clock);
    // Fail on a bad key file at startup, not while a call waits for approval.
    await signer.sign('', '');
    const notifier = urls && new Notifier({ ...this.#parts, books: this.#store, urls, signer });
    lifecycle.onStop('approval notifier', () => notifier?.close(), 0);
    if (address === undefined) return undefined;
    const server = createVerdictServer({ keeper: this.keeper, signer, log });
    const port = await listen(server, address.host, address.port).catch(() => {
      throw new Problem(
        'UNAVAILABLE',
        `failed to listen on ${writeHostPort(address)}: choose a different --approval-listen address`,
      );
    });
    server.on('error', (error) => log.warn('the server for signed verdicts failed', { error }));
    lifecycle.onStop('verdict server', () => closeServer(server, CLOSE_GRACE_MS), CLOSE_GRACE_MS);
    return port;
  }
}

// The HTTP server for signed verdicts on approval requests. Only the first verdict counts, so a replay changes nothing.

/** Creates the server without listening. */
function createVerdictServer(parts: Parts): Server {
  const limits = {
    headersTimeout: TIMEOUT_MS,
    requestTimeout: TIMEOUT_MS,
    connectionsCheckingInterval: 1_000,
  };
  const server = createServer(limits, async (request, response) => {
    const [status, detail] = await toReply(request, parts).catch((error: unknown): HttpReply => {
      parts.log.warn('failed to process a signed verdict for an approval request', { error });
      return [503, "Failed to process the verdict: see the replica's log for details. Send it again."];
    });
    response.on('error', () => undefined);
    response.writeHead(status, { 'content-type': 'application/json', connection: 'close' });
    response.end(`${JSON.stringify({ status, detail })}\n`);
  });
  server.maxConnections = MAX_CONNECTIONS;
  return server;
}

async function toReply(request: IncomingMessage, { keeper, signer }: Parts): Promise<HttpReply> {
  if (request.method !== 'POST' || request.url !== PATH) return [404, `Send verdicts with POST to ${PATH}.`];
  if (!(Number(request.headers['content-length']) <= MAX_BODY_BYTES))
    return [413, `The request must have a Content-Length of at most ${MAX_BODY_BYTES} bytes.`];
  const body = await text(request);
  if (!(await signer.verify(request.headers, body)))
    return [
      401,
      'webhook-signature is invalid, or webhook-timestamp is more than 5 minutes from the current time.',
    ];
  const { id, answer, by, amount } = parseJsonMap(body);
  const isAmount = amount === undefined || typeof amount === 'string';
  if (typeof id !== 'string' || (answer !== 'approve' && answer !== 'deny') || !isAmount)
    return [
      400,
      'The body must be {"id": "...", "answer": "approve" or "deny", "by": "..."}; "amount" must be a string.',
    ];
  const verdict = { id, amount, isYes: answer === 'approve', by: `${toApproverName(by)} (webhook)` };
  return describe(await keeper.recordVerdict(verdict, true));
}

function describe(result: VerdictOutcome): HttpReply {
  switch (result.outcome) {
    case 'done':
      return [200, 'The verdict was recorded.'];
    case 'unknown':
      return [404, 'Approval request not found: it may have ended.'];
    case 'failed':
      return [503, `The verdict was recorded, but ${result.problem}.`];
    case 'invalid':
      return [400, `"amount" ${result.problem}.`];
    default:
      return [409, `The request already has a verdict from ${result.approval.by}, which remains in effect.`];
  }
}
