// Decides whether a request borrows a key that the sidecar holds, and where in the request the key goes.
//
// Invariant: a client cannot choose the header of a key. An upstream may store any other header, or show it to a model.

import type { KeyForm } from '../../lib/agent-env/key-name.ts';
import type { Service } from '../protocol/protocol.ts';
import { OTHER_SERVICE } from '../protocol/providers.ts';
import type { OutgoingRequest } from '../transport/http1/dispatcher.ts';
import { type Fields, fieldValue, selectFields, withoutFields } from '../transport/http1/fields.ts';

/** A standard WebSocket cannot set headers, so OpenAI's client sends its API key as a subprotocol with this prefix. */
export const KEY_PROTOCOL = 'openai-insecure-api-key.';
export const PROTOCOLS_HEADER = 'sec-websocket-protocol';

/** These headers turn a request into one with another method. */
export const METHOD_OVERRIDE = /^x-(?:http-)?method(?:-override)?$/;

const ECHOING_METHOD = /\bTRAC[EK]\b/i;

const AT_TOOL_SERVER = ['authorization', 'x-api-key', 'api-key'];

/** What may precede a key in a header. Providers know only `Bearer`, but tool servers also use schemes such as `Token`. */
const PROVIDER_SCHEME = /^(?:[Bb]earer +)?$/;
const TOOL_SCHEME = /^(?:[A-Za-z-]{1,32} +)?$/;

/** The parts of a request that decide where a key goes. */
export type KeyedHead = Pick<OutgoingRequest, 'target' | 'fields'>;

/** What a key is for, and the value that a client sends in its place. */
export type KeyUse = {
  readonly service: Service;
  readonly form?: KeyForm | undefined;
  readonly placeholder: string;
};

/** One header that gets the key: after `prefix`, or as the password of `user`. */
export type KeySlot = { readonly header: string } & (
  | { readonly kind: 'text'; readonly prefix: string }
  | { readonly kind: 'basic'; readonly user: string }
);

/** A request that borrows a key. It no longer has the placeholder, or the headers of its slots. */
export type SlottedRequest = KeyedHead & { readonly slots: readonly KeySlot[] };

/** The headers in which a client may send the placeholder for a service. The first is the default. */
export function keyHeadersOf(service: Service): readonly string[] {
  return service === OTHER_SERVICE ? AT_TOOL_SERVER : service.keyHeaders;
}

/**
 * Returns where the key goes, or undefined if the request must be sent unchanged. A model call borrows the key only with
 * the placeholder. A client such as git has no API key to replace, so a call to a tool server borrows it unless the call
 * has a credential of its own.
 */
export function findKeySlots(given: KeyedHead, use: KeyUse): SlottedRequest | undefined {
  const { service, form } = use;
  const { target, fields } = withoutKeyProtocol(withoutKeyParameter(given, use), use);
  const configured = form && toSlot(form);
  const headers = configured ? [configured.header, ...keyHeadersOf(service)] : keyHeadersOf(service);
  const asked: KeySlot[] = [];
  const others = selectFields(fields, (header, value) => {
    const slot = headers.includes(header) ? slotIn(header, value, use) : undefined;
    if (slot !== undefined) asked.push(slot);
    return slot === undefined;
  });
  const usual = configured ?? toDefaultSlot(service);
  const ownHeaders = configured ? [configured.header] : headers;
  const isImplied =
    service === OTHER_SERVICE && ownHeaders.every((header) => fieldValue(others, header) === undefined);
  if (asked.length === 0 && !isImplied) return undefined;
  const slots = configured !== undefined || asked.length === 0 ? [usual] : asked;
  const taken = slots.map(({ header }) => header);
  return { target, fields: withoutFields(others, taken), slots };
}

/** Returns the value of a slot's header, and the part of it that is secret. */
export function fillSlot(slot: KeySlot, key: string): { readonly value: string; readonly secret: string } {
  if (slot.kind === 'text') return { value: slot.prefix + key, secret: key };
  const secret = Buffer.from(`${slot.user}:${key}`, 'latin1').toString('base64');
  return { value: `Basic ${secret}`, secret };
}

/** Whether the value of a header asks for a key, in any scheme. */
export function hasPlaceholder(value: string, placeholder: string): boolean {
  return value.endsWith(placeholder) || decodeBasic(value)?.includes(placeholder) === true;
}

/** Splits the value of PROTOCOLS_HEADER. */
export function protocolsIn(header: string): string[] {
  return header.split(',').map((each) => each.trim());
}

/** Returns the headers with only those subprotocols for which `isKept` is true. */
export function selectProtocols(fields: Fields, isKept: (protocol: string) => boolean): Fields {
  const offered = fieldValue(fields, PROTOCOLS_HEADER);
  if (offered === undefined) return fields;
  const kept = protocolsIn(offered).filter(isKept).join(', ');
  return [...withoutFields(fields, [PROTOCOLS_HEADER]), ...(kept === '' ? [] : [PROTOCOLS_HEADER, kept])];
}

function toSlot(form: KeyForm): KeySlot {
  return form.kind === 'basic'
    ? { kind: 'basic', header: 'authorization', user: form.user }
    : { kind: 'text', header: form.header, prefix: '' };
}

function toDefaultSlot(service: Service): Extract<KeySlot, { kind: 'text' }> {
  const [header = 'authorization'] = keyHeadersOf(service);
  return { kind: 'text', header, prefix: header === 'authorization' ? 'Bearer ' : '' };
}

/** Returns the slot that a header's placeholder marks, or undefined if it has none. */
function slotIn(header: string, value: string, { service, placeholder }: KeyUse): KeySlot | undefined {
  const isTool = service === OTHER_SERVICE;
  const prefix = value.slice(0, -placeholder.length);
  if (value.endsWith(placeholder))
    return (isTool ? TOOL_SCHEME : PROVIDER_SCHEME).test(prefix)
      ? { kind: 'text', header, prefix }
      : undefined;
  const [user, password] = (isTool && header === 'authorization' && decodeBasic(value)?.split(':')) || [];
  if (user !== undefined && password === placeholder) return { kind: 'basic', header, user };
  // Servers log user names, so a key never becomes one.
  return user === placeholder ? toDefaultSlot(service) : undefined;
}

function decodeBasic(value: string): string | undefined {
  const encoded = /^basic +(\S+)$/i.exec(value)?.[1];
  return encoded && Buffer.from(encoded, 'base64').toString('latin1');
}

/** Whether the server may respond with the request's own headers. Such a request must never get a key. */
export function isEchoed({ method, fields }: OutgoingRequest): boolean {
  const overrides = selectFields(fields, (name) => METHOD_OVERRIDE.test(name));
  return [method, ...overrides].some((each) => ECHOING_METHOD.test(each));
}

/** Moves a placeholder from the query to a header, because intermediate servers log queries. */
function withoutKeyParameter(request: KeyedHead, use: KeyUse): KeyedHead {
  const { keyParameter } = use.service;
  const queryAt = request.target.indexOf('?');
  if (keyParameter === undefined || queryAt < 0) return request;
  const all = request.target.slice(queryAt + 1).split('&');
  const others = all.filter((pair) => pair !== `${keyParameter}=${use.placeholder}`);
  if (others.length === all.length) return request;
  const path = request.target.slice(0, queryAt);
  const target = others.length === 0 ? path : `${path}?${others.join('&')}`;
  return { ...request, target, fields: withPlaceholder(request.fields, use) };
}

/** Moves a placeholder from the subprotocols to a header, because a server returns the subprotocol that it selects. */
function withoutKeyProtocol(request: KeyedHead, use: KeyUse): KeyedHead {
  const offered = fieldValue(request.fields, PROTOCOLS_HEADER);
  const asking = KEY_PROTOCOL + use.placeholder;
  if (offered === undefined || !protocolsIn(offered).includes(asking)) return request;
  const fields = selectProtocols(request.fields, (protocol) => protocol !== asking);
  return { ...request, fields: withPlaceholder(fields, use) };
}

function withPlaceholder(fields: Fields, { service, placeholder }: KeyUse): Fields {
  const { header, prefix } = toDefaultSlot(service);
  return [...withoutFields(fields, [header]), header, prefix + placeholder];
}
