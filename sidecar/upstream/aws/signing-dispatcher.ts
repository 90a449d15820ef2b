// A dispatcher that signs each request for the upstream's host, after all edits of its path and body.

import {
  type Dispatcher,
  type OutgoingRequest,
  type ResponseHandler,
  sendAfter,
  type Transfer,
} from '../../http1/dispatcher.ts';
import { fieldValue, withoutFields } from '../../http1/fields.ts';
import { IncomingBody } from '../../http1/incoming-body.ts';
import { UnsentError } from '../upstream-error.ts';
import {
  type AwsKeys,
  BODY_HASH,
  hashBody,
  type SignedParts,
  type SigningScope,
  sign,
  toSigningTime,
} from './signature.ts';

/** Gives the current keys of one identity. Rejects if there are none. */
export type KeySource = () => Promise<AwsKeys>;

/** How the requests that follow from one request of a client are signed. */
export type Signing = {
  readonly host: string;
  readonly scope: SigningScope;
  readonly keys: KeySource;
  /** The client's body and its hash, which serves again unless the body is edited. */
  readonly given: { readonly body: Buffer; readonly bodyHash: string };
  /** The client's request, if its signature is good at this host. That is kept unless what it covers is edited. */
  readonly signed?: SignedParts | undefined;
};

const LOST_KEYS = 'The AWS credentials of the sidecar could not be renewed: log in again, or check its role.';

/** A body that the sidecar has not read must have arrived completely. */
export class SigningDispatcher implements Dispatcher {
  readonly #inner: Dispatcher;
  readonly #signing: Signing;

  constructor(inner: Dispatcher, signing: Signing) {
    this.#inner = inner;
    this.#signing = signing;
  }

  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    const signing = this.#sign(request).catch((error: unknown) =>
      error instanceof UnsentError ? error : new UnsentError(LOST_KEYS),
    );
    return sendAfter(signing, (signed) => {
      if (!(signed instanceof UnsentError)) return this.#inner.dispatch(signed, handler);
      handler.onError(signed);
      return undefined;
    });
  }

  destroy(): Promise<void> {
    return this.#inner.destroy();
  }

  async #sign(request: OutgoingRequest): Promise<OutgoingRequest> {
    const { host, scope, keys, given, signed } = this.#signing;
    const read = request.body instanceof IncomingBody ? given.body : request.body;
    const body = Array.isArray(read) ? Buffer.concat(read) : read;
    const bodyHash = body === given.body ? given.bodyHash : await hashBody(body);
    if (signed?.bodyHash === bodyHash && isAsSigned(request, signed, scope)) {
      const authorization = fieldValue(signed.fields, 'authorization') ?? '';
      const fields = [...withoutFields(request.fields, ['authorization']), 'authorization', authorization];
      return { ...request, body, fields };
    }
    const fields = withoutFields(request.fields, [
      'authorization',
      'x-amz-date',
      'x-amz-security-token',
      BODY_HASH,
    ]);
    if (fieldValue(request.fields, BODY_HASH) !== undefined) fields.push(BODY_HASH, bodyHash);
    const kept = scope.headerNames.filter((name) => fieldValue(fields, name) !== undefined);
    const signature = sign(
      { method: request.method, host, target: request.target, fields, bodyHash },
      { region: scope.region, service: scope.service, headerNames: ['host', ...kept] },
      await keys(),
      toSigningTime(Date.now()),
    );
    return { ...request, body, fields: [...fields, ...signature] };
  }
}

/** The dispatcher writes the host and the length, as the client had them. */
function isAsSigned(
  { target, fields }: OutgoingRequest,
  signed: SignedParts,
  { headerNames }: SigningScope,
): boolean {
  const sent = headerNames.filter((name) => !['host', ':authority', 'content-length'].includes(name));
  return (
    target === signed.target &&
    sent.every((name) => fieldValue(fields, name) === fieldValue(signed.fields, name))
  );
}
