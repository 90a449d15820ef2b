// Authenticates the requests on a gateway's port, and bounds what their failures cost.

import { hash } from 'node:crypto';
import type { Socket } from 'node:net';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { MAX_VERIFIED_TOKENS } from '../../identity/user-tokens.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import {
  type Caller,
  type CallerAccess,
  findCredential,
  isOwnFault,
  type ReadCertificate,
  type Rejection,
} from './callers/caller-access.ts';
import { FailureLog } from './callers/failure-log.ts';
import { SignInQueue } from './callers/sign-in-queue.ts';
import type { GatewayBounds } from './gateway-bounds.ts';

export type SignInParts = {
  readonly clock: Clock;
  readonly access: Pick<CallerAccess, 'authenticate'>;
  readonly bounds: Pick<GatewayBounds, 'keepWhile'>;
  say(sentence: string): void;
};

type SignInRequest = Pick<Messages, 'request' | 'connection'>;

export class SignIns {
  readonly #parts: SignInParts;
  readonly #queue: SignInQueue;
  readonly #log: FailureLog;
  /** The digests of the tokens that have signed in. They never wait in the queue. */
  readonly #known = new BoundedMap<true>(MAX_VERIFIED_TOKENS);
  /** A cached token yields the same claims object for every call, so an ordinary call computes no digest here. */
  readonly #recorded = new WeakSet<Caller['claims']>();

  constructor(parts: SignInParts, queue = new SignInQueue(parts.clock)) {
    this.#parts = parts;
    this.#queue = queue;
    this.#log = new FailureLog(parts.clock, parts.say);
  }

  /** Resolves to undefined if the client disconnects while the request waits for its check. */
  async authenticate(
    { request, connection }: SignInRequest,
    socket: Socket,
    readCertificate: ReadCertificate,
  ): Promise<Caller | Rejection | undefined> {
    const { access, bounds } = this.#parts;
    const address = socket.remoteAddress ?? 'an unknown address';
    const isFree = this.#queue.tryAcquire();
    const mustWait = !isFree && !this.#isKnown(findCredential(request, readCertificate));
    if (mustWait) await bounds.keepWhile(socket, this.#queue.wait(address, connection));
    if (mustWait && !connection.isOpen) return undefined;
    const result = await access.authenticate(request, readCertificate);
    if (result.kind === 'caller') this.#remember(result);
    if (result.kind === 'rejected' && !isOwnFault(result)) {
      this.#log.record(result.reason, address);
      this.#forget(findCredential(request, readCertificate));
    } else if (isFree || mustWait) this.#queue.release();
    return result;
  }

  /** The TLS handshake has already verified a certificate. */
  #isKnown(credential: ReturnType<typeof findCredential>): boolean {
    return typeof credential === 'string'
      ? this.#known.has(digestOf(credential))
      : credential.kind === 'caller';
  }

  #remember({ token, claims }: Caller): void {
    if (token === undefined || this.#recorded.has(claims)) return;
    this.#recorded.add(claims);
    this.#known.setNewest(digestOf(token), true);
  }

  /** A token that has expired or was revoked must wait like any other. */
  #forget(credential: ReturnType<typeof findCredential>): void {
    if (typeof credential === 'string') this.#known.delete(digestOf(credential));
  }
}

function digestOf(token: string): string {
  return hash('sha256', token, 'base64');
}
