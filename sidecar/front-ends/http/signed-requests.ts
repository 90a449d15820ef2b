// Requests with an AWS signature. Each is fully buffered and checked before it becomes an exchange, because the
// signature covers the body as the client sent it.

import type { Denial } from '../../../core/denial/denial.ts';
import { inSlices } from '../../../lib/runtime/slices.ts';
import { identityInvalid, malformed } from '../../call/denials.ts';
import { fieldValue, withoutFields } from '../../transport/http1/fields.ts';
import type { Messages } from '../../transport/http1/request-handler.ts';
import type { AwsSigner, SigningSettings } from '../../upstream/aws/aws-signer.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import { signedBodyTooLarge } from './http-denials.ts';

/** `start` or `deny` is called once, unless the client disconnects first. */
type Outcomes = {
  /** Whether the client signed the request for the upstream's host rather than the sidecar's. */
  readonly isForUpstream: boolean;
  /** Starts the exchange. `upstream` signs the outgoing request. */
  start(messages: Messages, upstream: Upstream): void;
  deny(denial: Denial): void;
};

const SIGNED_EVENTS =
  'Requests with individually signed events are not forwarded: configure this client to use the Bedrock endpoint directly.';

const NOT_LOADED = {
  kind: 'refused',
  problem: 'The sidecar failed to load its AWS signing module: restart it.',
} as const;

/**
 * Whether the request must be verified by `SignedRequests`. Other requests are forwarded unchanged, and are never
 * signed.
 */
export function isSigned(request: Messages['request'], service: Upstream['service']): boolean {
  return (
    service.isSigned === true && fieldValue(request.fields, 'authorization')?.startsWith('AWS4-') === true
  );
}

export class SignedRequests {
  readonly #settings: SigningSettings;
  readonly #maxBodyBytes: number;
  #signer: Promise<AwsSigner> | undefined;

  constructor(settings: SigningSettings, maxBodyBytes: number) {
    this.#settings = settings;
    this.#maxBodyBytes = maxBodyBytes;
  }

  admit(messages: Messages, upstream: Upstream, outcomes: Outcomes): void {
    const { request, body, connection } = messages;
    // A streaming body does not end until after the response has started.
    if (fieldValue(request.fields, 'x-amz-content-sha256')?.startsWith('STREAMING-')) {
      outcomes.deny(malformed(SIGNED_EVENTS));
      return;
    }
    body.watch(() => {
      const isTooLarge = body.waitingBytes > this.#maxBodyBytes;
      if (isTooLarge || body.isComplete) body.unwatch();
      if (isTooLarge) outcomes.deny(signedBodyTooLarge(this.#maxBodyBytes));
      else if (body.isComplete)
        inSlices(
          body.takeInSteps(),
          connection,
          (sent) => void this.#check(messages, sent, upstream, outcomes),
        );
    }, this.#maxBodyBytes);
  }

  async #check(messages: Messages, sent: Buffer, upstream: Upstream, outcomes: Outcomes): Promise<void> {
    const { request, body, connection } = messages;
    this.#signer ??= import('../../upstream/aws/aws-signer.ts').then(
      ({ AwsSigner }) => new AwsSigner(this.#settings),
    );
    const result = await this.#signer
      .then((signer) => signer.admit(request, sent, upstream, outcomes.isForUpstream))
      .catch(() => NOT_LOADED);
    if (!connection.isOpen) return;
    if (result.kind === 'refused') {
      outcomes.deny(identityInvalid(result.problem));
      return;
    }
    body.push(sent, true);
    // Replace the signature with the access key id, because retries and provider limits are tracked by credential, and
    // every signature is different.
    const fields = [...withoutFields(request.fields, ['authorization']), 'authorization', result.accessKeyId];
    outcomes.start({ ...messages, request: { ...request, fields } }, result.upstream);
  }
}
