// A dispatcher for an upstream whose key the sidecar holds. It adds the key to a request, and masks it in the response.

import { NO_BYTES } from '../transport/http1/body-piece.ts';
import type {
  Dispatcher,
  OutgoingRequest,
  ResponseHandler,
  Switched,
  Transfer,
} from '../transport/http1/dispatcher.ts';
import { type Fields, fieldValue, withoutFields } from '../transport/http1/fields.ts';
import type { ResponseHead } from '../transport/http1/head.ts';
import { DecompressingTransfer } from './decompressing-transfer.ts';
import { fillSlot, findKeySlots, isEchoed, type KeyedHead, type KeyUse } from './key-slot.ts';
import type { ProviderKey } from './provider-key.ts';
import { UnsentError } from './upstream-error.ts';

/** A key, with the rules for lending it. ../front-ends/http/key-lending.ts applies them before a call is admitted. */
export type HeldKey = KeyUse & {
  readonly source: Pick<ProviderKey, 'read'>;
  /** The globs of --key-routes. */
  readonly openRoutes: readonly string[];
};

/** Adds a key to each request that borrows it. Any other request is forwarded unchanged. */
export class KeyedDispatcher implements Dispatcher {
  readonly #inner: Dispatcher;
  readonly #key: HeldKey;

  /** `inner` must send only to the origin that the key was configured for. It may add other keys. */
  constructor(inner: Dispatcher, key: HeldKey) {
    this.#inner = inner;
    this.#key = key;
  }

  /** Lists the keys that this request asks `dispatcher` for. */
  static keysFor(dispatcher: Dispatcher, request: KeyedHead): HeldKey[] {
    if (!(dispatcher instanceof KeyedDispatcher)) return [];
    const inner = KeyedDispatcher.keysFor(dispatcher.#inner, request);
    return findKeySlots(request, dispatcher.#key) === undefined ? inner : [dispatcher.#key, ...inner];
  }

  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    const slotted = findKeySlots(request, this.#key);
    if (slotted === undefined || isEchoed(request)) return this.#inner.dispatch(request, handler);
    const read = this.#key.source.read();
    if (read.kind === 'missing') return failSoon(handler, new UnsentError(read.problem));
    const fields = withoutFields(slotted.fields, ['accept-encoding']);
    const secrets = new Set(spellingsOf(read.key));
    for (const slot of slotted.slots) {
      const { value, secret } = fillSlot(slot, read.key);
      fields.push(slot.header, value);
      if (secret !== read.key) for (const spelling of spellingsOf(secret)) secrets.add(spelling);
    }
    let masked = handler;
    for (const secret of secrets) masked = new MaskedResponse(masked, secret);
    // Masking needs the plain response, and this spares the sidecar from decompressing it.
    fields.push('accept-encoding', 'identity');
    return new DecompressingTransfer(this.#inner, { ...request, target: slotted.target, fields }, masked);
  }

  destroy(): Promise<void> {
    return this.#inner.destroy();
  }
}

/** Returns a secret as servers echo it: unchanged, in a URL, and in JSON with escaped slashes, as PHP writes it. */
function spellingsOf(secret: string): string[] {
  return [secret, encodeURIComponent(secret), secret.replaceAll('/', '\\/')];
}

/** Fails the transfer asynchronously, because the caller records the call only after dispatching it. */
export function failSoon(handler: ResponseHandler, error: Error): Transfer {
  const failing = setImmediate(() => handler.onError(error));
  return { pause: () => undefined, resume: () => undefined, abort: () => clearImmediate(failing) };
}

/**
 * Keys of at least this length are masked in every response. Shorter keys are masked only in errors, because a key such
 * as `anything` may also be a word in the model's output.
 */
export const MIN_UNIQUE_LENGTH = 16;

// Masks the API key in a response, because providers and gateways echo a key when they reject it.

/**
 * Replaces each character of the key with `*`, so lengths do not change. Buffers only bytes that may be the start of
 * the key. Removes cookies, because the cookie of a session that the key has opened would work without the sidecar.
 */
export class MaskedResponse implements ResponseHandler {
  readonly #handler: ResponseHandler;
  readonly #key: string;
  #treatment: 'mask' | 'pass' | 'drop' = 'mask';
  #buffered: Buffer = NO_BYTES;

  /** `key` must be non-empty ASCII. */
  constructor(handler: ResponseHandler, key: string) {
    this.#handler = handler;
    this.#key = key;
  }

  onSent(): void {
    this.#handler.onSent();
  }

  onHead({ status, reason, fields, ...rest }: ResponseHead): void {
    const isCompressed = (fieldValue(fields, 'content-encoding') ?? 'identity').toLowerCase() !== 'identity';
    if (status >= 300) this.#treatment = isCompressed ? 'drop' : 'mask';
    else this.#treatment = this.#key.length < MIN_UNIQUE_LENGTH ? 'pass' : 'mask';
    const kept =
      this.#treatment === 'drop' ? withoutFields(fields, ['content-encoding', 'content-length']) : fields;
    this.#handler.onHead({ ...rest, status, reason: this.#maskText(reason), fields: this.#maskFields(kept) });
  }

  onData(data: Buffer): void {
    const masked = this.#mask(data);
    const end = masked.length - this.#begunBytes(masked);
    this.#buffered = masked.subarray(end);
    if (end > 0) this.#handler.onData(masked.subarray(0, end));
  }

  onEnd(data: Buffer, trailers: Fields): void {
    this.#handler.onEnd(this.#mask(data), this.#maskFields(trailers));
  }

  onError(error: unknown): void {
    this.#handler.onError(error);
  }

  onSwitched({ fields, stream, mask: maskOther }: Switched): void {
    if (this.#key.length < MIN_UNIQUE_LENGTH) this.#treatment = 'pass';
    const mask = (message: Buffer): Buffer => this.#mask(maskOther?.(message) ?? message);
    this.#handler.onSwitched?.({ fields: this.#maskFields(fields), stream, mask });
  }

  #maskText(text: string): string {
    return this.#treatment === 'pass' ? text : text.replaceAll(this.#key, '*'.repeat(this.#key.length));
  }

  #maskFields(fields: Fields): Fields {
    return withoutFields(fields, ['set-cookie']).map((text, at) =>
      at % 2 === 0 ? text : this.#maskText(text),
    );
  }

  /** Returns the buffered bytes and `data`, masked. */
  #mask(data: Buffer): Buffer {
    if (this.#treatment !== 'mask') return this.#treatment === 'pass' ? data : NO_BYTES;
    const bytes = this.#buffered.length === 0 ? data : Buffer.concat([this.#buffered, data]);
    return bytes.includes(this.#key)
      ? Buffer.from(this.#maskText(bytes.toString('latin1')), 'latin1')
      : bytes;
  }

  /** The number of trailing bytes that are a prefix of the key. */
  #begunBytes(bytes: Buffer): number {
    if (this.#treatment !== 'mask') return 0;
    const tail = bytes.toString('latin1', Math.max(0, bytes.length - this.#key.length + 1));
    const first = this.#key.charAt(0);
    for (let at = tail.indexOf(first); at >= 0; at = tail.indexOf(first, at + 1))
      if (this.#key.startsWith(tail.slice(at))) return tail.length - at;
    return 0;
  }
}
