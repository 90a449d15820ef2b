// The faults that the mock can inject into a response.

/** A fault to inject. Its string form is `kind` or `kind:amount`; see `parseFault`. */
export type Fault =
  | { readonly kind: 'none' }
  /**
   * Sends the head and `afterEvents` events, and then fails: `abort` closes the connection, `reset` resets it, and
   * `stall` sends nothing more. For a plain response, each half of the body counts as an event. If `afterEvents` is
   * undefined, the fault comes before the head.
   */
  | { readonly kind: 'abort' | 'reset' | 'stall'; readonly afterEvents: number | undefined }
  /**
   * The Content-Length of a plain response is wrong by `surplusBytes`. If positive, the connection closes early. If
   * negative, the rest of the body follows on a connection that stays open.
   */
  | { readonly kind: 'length'; readonly surplusBytes: number }
  /** After `afterEvents` events (default 0), the provider's native overload error replaces the rest of the stream. */
  | { readonly kind: 'error'; readonly afterEvents: number | undefined }
  /**
   * Several kinds of malformed frames follow the second event of a stream. The stream then continues and ends normally.
   */
  | { readonly kind: 'malformed' }
  /** The second event of a stream carries a field `padding` of this many bytes, in one line. */
  | { readonly kind: 'long-line'; readonly paddingBytes: number }
  /** The response headers total this many bytes. */
  | { readonly kind: 'header-flood'; readonly headerBytes: number }
  /** The body arrives byte by byte with this pause between them. */
  | { readonly kind: 'drip'; readonly gapMs: number };

const PATTERN = /^([a-z-]+)(?::(-?\d{1,9}))?$/;

/**
 * Parses `none`, `abort`, `abort:3`, `reset`, `reset:3`, `stall`, `stall:3`, `error:3`, `length:10`, `length:-10`,
 * `malformed`, `long-line` (10 MB) or `long-line:70000`, `header-flood` (1 MiB) or `header-flood:20000`, `drip` (1 ms)
 * or `drip:20`. Returns undefined for any other input.
 */
export function parseFault(text: string): Fault | undefined {
  const [, kind, amountText] = PATTERN.exec(text) ?? [];
  const amount = amountText === undefined ? undefined : Number(amountText);
  if (kind === 'length') return { kind, surplusBytes: amount ?? 10 };
  if (amount !== undefined && amount < 0) return undefined;
  switch (kind) {
    case 'none':
    case 'malformed':
      return amount === undefined ? { kind } : undefined;
    case 'abort':
    case 'reset':
    case 'stall':
    case 'error':
      return { kind, afterEvents: amount };
    case 'long-line':
      return { kind, paddingBytes: amount ?? 10_000_000 };
    case 'header-flood':
      return { kind, headerBytes: amount ?? 1_048_576 };
    case 'drip':
      return { kind, gapMs: amount ?? 1 };
    default:
      return undefined;
  }
}
