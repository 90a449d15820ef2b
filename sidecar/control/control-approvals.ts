// Sends a sidecar's approval requests to the control plane. Any replica can store them.

import type { ApprovalVerdict, Question } from '../../core/approvals/approval.ts';
import { MAX_OPEN } from '../../core/approvals/approval-books.ts';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import { type ApprovalService, lookupKeyOf } from '../../lib/admin/approval-keeper.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { ApprovalReply, ApprovalRequest } from '../../proto/gen/flyball/v1/approval_pb.ts';
import { ReplicaRequests } from './link/replica-requests.ts';
import type { ReplicaStream } from './link/replica-stream.ts';

type Operation = Pick<ApprovalRequest, 'question' | 'claim' | 'wholeCall'>;

/** As many as a replica accepts. */
const MAX_SENT = 128;

const KINDS: readonly ApprovalVerdict['kind'][] = ['open', 'yes', 'no', 'used', 'full'];

export class ControlApprovals implements ApprovalService {
  readonly #requests: ReplicaRequests<Operation, ApprovalReply>;
  /**
   * For each lookup key, the latest claim that received no verdict. It is tracked because it may still have consumed an
   * approval.
   */
  readonly #claimsWithoutVerdict = new BoundedMap<string>(MAX_OPEN);
  /** For each lookup key, the id of the open request whose whole call a replica has. Lookups repeat several times a second. */
  readonly #sentCalls = new BoundedMap<string>(MAX_OPEN);

  /** `streams` returns the streams that are connected now. */
  constructor(streams: () => readonly ReplicaStream[], clock: Clock) {
    this.#requests = new ReplicaRequests({
      clock,
      streams,
      send: (stream, number, operation) =>
        stream.send({ message: { case: 'approvalRequest', value: { number, ...operation } } }),
      noReplica: 'the control plane is unavailable',
      noReply: 'no control replica replied to the approval request',
      maxSent: MAX_SENT,
    });
  }

  /**
   * Fetches the verdict for an approval request. Do not call it concurrently for the same request, because a new claim
   * releases the previous one on the assumption that no call is waiting for it.
   */
  async consult(question: Question, claim: string, toWholeCall?: () => string): Promise<ApprovalVerdict> {
    const key = lookupKeyOf(question);
    const earlier = this.#claimsWithoutVerdict.get(key) ?? claim;
    if (earlier !== claim) await this.release(question.namespace, earlier);
    this.#claimsWithoutVerdict.set(key, claim);
    const sentFor = this.#sentCalls.get(key);
    const wholeCall = sentFor === undefined ? toWholeCall?.() : undefined;
    const { verdict, id, by, counted } = await this.#requests.request({
      question: JSON.stringify(question),
      claim,
      wholeCall: wholeCall ?? '',
    });
    if (wholeCall !== undefined && verdict === 'open') this.#sentCalls.set(key, id);
    else if (verdict !== 'open' || id !== sentFor) this.#sentCalls.delete(key);
    const kind = KINDS.find((known) => known === verdict);
    if (kind === undefined)
      throw new Problem('UNAVAILABLE', 'the control replica returned an unknown verdict');
    this.#claimsWithoutVerdict.delete(key);
    return { kind, id, by, ...(counted.length > 0 && { counted }) };
  }

  async release(_namespace: string, claim: string): Promise<void> {
    await this.#requests.request({ question: '', claim, wholeCall: '' });
  }

  /** Handles a replica's reply. */
  handleReply(reply: ApprovalReply): void {
    const { number, problem } = reply;
    this.#requests.receive(number, problem === '' ? reply : new Problem('UNAVAILABLE', problem));
  }

  /** Fails requests on closed streams, and sends queued ones. Call it when the streams change. */
  advance(): void {
    this.#requests.advance();
  }
}
