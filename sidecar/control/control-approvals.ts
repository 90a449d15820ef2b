// The requests for approval of a sidecar with a control plane: any replica keeps them for it.

import type { Question, Verdict } from '../../core/approval/approval.ts';
import { MAX_OPEN } from '../../core/approval/approval-book.ts';
import type { ApprovalReply } from '../../proto/gen/flyball/v1/approval_pb.ts';
import { Problem } from '../../runtime/problem.ts';
import { type ApprovalDesk, subjectOf } from '../../wire/approvals/approval-keeper.ts';
import type { ReplicaStream } from './link/replica-stream.ts';

type Stream = Pick<ReplicaStream, 'isFull' | 'send'>;

/** Longer than a replica waits for etcd. */
const TIMEOUT_MS = 5_000;

const KINDS: readonly Verdict['kind'][] = ['open', 'yes', 'no', 'full'];

export class ControlApprovals implements ApprovalDesk {
  readonly #streams: () => readonly Stream[];
  readonly #sent = new Map<number, (reply: ApprovalReply | undefined) => void>();
  /** By subject, the newest: claims that got no verdict, and may have taken a yes all the same. */
  readonly #unheard = new Map<string, string>();
  #number = 0;
  /** Which of the streams is used: the next one after a failure. */
  #choice = Math.floor(Math.random() * 1_000);

  /** `streams`: to the replicas that keep requests. */
  constructor(streams: () => readonly Stream[]) {
    this.#streams = streams;
  }

  /** One at a time for each question. A new claim says that no call waits for the verdict on the one before. */
  async consult(question: Question, claim: string): Promise<Verdict> {
    const subject = subjectOf(question);
    const earlier = this.#unheard.get(subject) ?? claim;
    if (earlier !== claim) await this.giveBack(question.namespace, earlier);
    const [oldest = ''] = this.#unheard.set(subject, claim).keys();
    if (this.#unheard.size > 2 * MAX_OPEN) this.#unheard.delete(oldest);
    const { verdict, id, by } = await this.#ask(JSON.stringify(question), claim);
    const kind = KINDS.find((known) => known === verdict);
    if (kind === undefined) throw new Problem('UNAVAILABLE', 'the verdict of the replica is not known here');
    this.#unheard.delete(subject);
    return { kind, id, by };
  }

  async giveBack(_namespace: string, claim: string): Promise<void> {
    await this.#ask('', claim);
  }

  /** A replica has answered. */
  take(reply: ApprovalReply): void {
    this.#sent.get(reply.number)?.(reply);
  }

  async #ask(question: string, claim: string): Promise<ApprovalReply> {
    const streams = this.#streams();
    const choice = this.#choice;
    const stream = streams[choice % streams.length];
    this.#number = (this.#number + 1) >>> 0;
    const number = this.#number;
    let timer: NodeJS.Timeout | undefined;
    const reply = await new Promise<ApprovalReply | undefined>((resolve) => {
      if (stream === undefined || stream.isFull) return resolve(undefined);
      timer = setTimeout(resolve, TIMEOUT_MS, undefined).unref();
      this.#sent.set(number, resolve);
      stream.send({ message: { case: 'approvalRequest', value: { number, question, claim } } });
    });
    clearTimeout(timer);
    this.#sent.delete(number);
    if (reply?.problem === '') return reply;
    this.#choice = choice + 1;
    throw new Problem('UNAVAILABLE', reply?.problem ?? 'no replica answers about approvals');
  }
}
