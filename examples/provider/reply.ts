// The mock's planned response, before any fault is injected.

/** Token counts. `input` excludes what was read from or written to a cache. */
export type Tokens = {
  readonly input: number;
  readonly cacheRead: number;
  readonly cacheWrite: number;
  readonly output: number;
};

/** One server-sent event. `outputTokens` are generated, and so billed, when it is sent. */
export type SseEvent = {
  /** The `event:` field; undefined for OpenAI, which has none. */
  readonly name: string | undefined;
  /** The event data. An object is sent as JSON, and a string is sent unchanged. */
  readonly data: Readonly<Record<string, unknown>> | string;
  readonly outputTokens: number;
  /** The line terminator. Defaults to a line feed. */
  readonly lineEnd?: string;
};

/** The input that a call is billed for. Output is billed as it is generated. */
export type Charge = { readonly model: string; readonly tokens: Tokens };

export type ReplyBody =
  /** A non-streaming body. If `json` is a string, it is sent unchanged. */
  | { readonly kind: 'plain'; readonly json: unknown; readonly outputTokens: number }
  /** A streamed body. With `list`, the events' data is sent as the items of one JSON list. */
  | { readonly kind: 'events' | 'list'; readonly events: Iterable<SseEvent> };

/** A complete response. `charge` is undefined where nothing is billed: errors, lists, token counts, tools. */
export type Reply = {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly charge: Charge | undefined;
  readonly body: ReplyBody;
};

/** The bytes of an event as they go over the wire. `padding` is added as one more field to data that is an object. */
export function toFrame(event: SseEvent, padding?: string): Buffer {
  const data = toJson(event, padding);
  const { lineEnd = '\n' } = event;
  const name = event.name === undefined ? '' : `event: ${event.name}${lineEnd}`;
  return Buffer.from(`${name}data: ${data}${lineEnd}${lineEnd}`);
}

/** The bytes of an event as an item of a JSON list, including the preceding separator. */
export function toItem(event: SseEvent, index: number, padding?: string): Buffer {
  return Buffer.from(`${index === 0 ? '[' : ',\r\n'}${toJson(event, padding)}`);
}

/** Serializes a complete body, without injecting faults. */
export function toBytes(body: ReplyBody): Buffer {
  switch (body.kind) {
    case 'plain':
      return Buffer.from(typeof body.json === 'string' ? body.json : JSON.stringify(body.json));
    case 'events':
      return Buffer.concat(Array.from(body.events, (event) => toFrame(event)));
    case 'list':
      return Buffer.concat([...Array.from(body.events, (event, at) => toItem(event, at)), Buffer.from(']')]);
  }
}

function toJson({ data }: SseEvent, padding: string | undefined): string {
  if (typeof data === 'string') return data;
  return JSON.stringify(padding === undefined ? data : { ...data, padding });
}
