// Sends a sidecar's approval requests to the control plane. Any replica can store them.

import type { ApprovalVerdict, Question } from '../../core/approvals/approval.ts';
import { MAX_OPEN } from '../../core/approvals/approval-list.ts';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import { type ApprovalService, lookupKeyOf } from '../../lib/admin/approval-keeper.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { ApprovalReply } from '../../proto/gen/flyball/v1/approval_pb.ts';
import type { ReplicaStream } from './link/replica-stream.ts';

type Stream = Pick<ReplicaStream, 'isFull' | 'send'>;

/** The request timeout. It must be longer than a replica's timeout for etcd. */
const TIMEOUT_MS = 5_000;

const KINDS: readonly ApprovalVerdict['kind'][] = ['open', 'yes', 'no', 'full'];

export class ControlApprovals implements ApprovalService {
  readonly #clock: Clock;
  readonly #streams: () => readonly Stream[];
  readonly #sent = new Map<number, (reply: ApprovalReply | undefined) => void>();
  /**
   * For each lookup key, the latest claim that received no verdict. It is tracked because it may still have consumed an
   * approval.
   */
  readonly #claimsWithoutVerdict = new BoundedMap<string>(2 * MAX_OPEN);
  /** For each lookup key, the id of the open request whose whole call a replica has. Lookups repeat several times a second. */
  readonly #sentCalls = new BoundedMap<string>(2 * MAX_OPEN);
  #number = 0;
  /** Selects the stream to use. It advances to the next stream after a failure. */
  #choice = Math.floor(Math.random() * 1_000);

  /** `streams` returns the streams to the replicas that store approval requests. */
  constructor(streams: () => readonly Stream[], clock: Clock) {
    this.#clock = clock;
    this.#streams = streams;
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
    const { verdict, id, by } = await this.#request(JSON.stringify(question), claim, wholeCall);
    if (wholeCall !== undefined && verdict === 'open') this.#sentCalls.set(key, id);
    else if (verdict !== 'open' || id !== sentFor) this.#sentCalls.delete(key);
    const kind = KINDS.find((known) => known === verdict);
    if (kind === undefined)
      throw new Problem('UNAVAILABLE', 'the control replica returned an unknown verdict');
    this.#claimsWithoutVerdict.delete(key);
    return { kind, id, by };
  }

  async release(_namespace: string, claim: string): Promise<void> {
    await this.#request('', claim);
  }

  /** Handles a replica's reply. */
  handleReply(reply: ApprovalReply): void {
    this.#sent.get(reply.number)?.(reply);
  }

  async #request(question: string, claim: string, wholeCall = ''): Promise<ApprovalReply> {
    const streams = this.#streams();
    const choice = this.#choice;
    const stream = streams[choice % streams.length];
    this.#number = (this.#number + 1) >>> 0;
    const number = this.#number;
    let timer: Timer | undefined;
    const reply = await new Promise<ApprovalReply | undefined>((resolve) => {
      if (stream === undefined || stream.isFull) return resolve(undefined);
      timer = this.#clock.after(TIMEOUT_MS, () => resolve(undefined)).unref();
      this.#sent.set(number, resolve);
      stream.send({ message: { case: 'approvalRequest', value: { number, question, claim, wholeCall } } });
    });
    timer?.cancel();
    this.#sent.delete(number);
    if (reply?.problem === '') return reply;
    this.#choice = choice + 1;
    throw new Problem('UNAVAILABLE', reply?.problem ?? 'no control replica replied to the approval request');
  }
}
