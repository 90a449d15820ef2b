// Decodes OTLP protobuf to the JSON that a collector writes. Throws on an unknown field, a wrong wire type, a wrong id
// length or invalid UTF-8. Supports only what Flyball exports.

import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';

type Scalar = { readonly wire: WireType; read(reader: BinaryReader): unknown };
/** Field names and types, keyed by field number. A name that ends in [] is repeated. */
type Message = { readonly [field: number]: readonly [name: string, type: Scalar | Message] };

const UTF8 = new TextDecoder('utf-8', { fatal: true });
const text: Scalar = { wire: WireType.LengthDelimited, read: (reader) => UTF8.decode(reader.bytes()) };
const uint: Scalar = { wire: WireType.Varint, read: (reader) => reader.uint32() };
const bool: Scalar = { wire: WireType.Varint, read: (reader) => reader.bool() };
const int64: Scalar = { wire: WireType.Varint, read: (reader) => String(reader.int64()) };
const fixed32: Scalar = { wire: WireType.Bit32, read: (reader) => reader.fixed32() };
const fixed64: Scalar = { wire: WireType.Bit64, read: (reader) => String(reader.fixed64()) };
const double: Scalar = { wire: WireType.Bit64, read: (reader) => reader.double() };

function id(length: number): Scalar {
  const read = (reader: BinaryReader): string => {
    const bytes = Buffer.from(reader.bytes());
    if (bytes.length !== length) throw new Error(`an id of ${bytes.length} bytes`);
    return bytes.toString('hex');
  };
  return { wire: WireType.LengthDelimited, read };
}

function packed(scalar: Scalar): Scalar {
  const read = (outer: BinaryReader): unknown[] => {
    const reader = new BinaryReader(outer.bytes());
    const values = [];
    while (reader.pos < reader.len) values.push(scalar.read(reader));
    return values;
  };
  return { wire: WireType.LengthDelimited, read };
}

const VALUE: Message = {
  1: ['stringValue', text],
  2: ['boolValue', bool],
  3: ['intValue', int64],
  4: ['doubleValue', double],
};
const ATTRIBUTES = ['attributes[]', { 1: ['key', text], 2: ['value', VALUE] }] as const;
const RESOURCE = ['resource', { 1: ATTRIBUTES, 2: ['droppedAttributesCount', uint] }] as const;
const SCOPE = ['scope', { 1: ['name', text] }] as const;

const SPAN: Message = {
  1: ['traceId', id(16)],
  2: ['spanId', id(8)],
  3: ['traceState', text],
  4: ['parentSpanId', id(8)],
  5: ['name', text],
  6: ['kind', uint],
  7: ['startTimeUnixNano', fixed64],
  8: ['endTimeUnixNano', fixed64],
  9: ATTRIBUTES,
  10: ['droppedAttributesCount', uint],
  12: ['droppedEventsCount', uint],
  14: ['droppedLinksCount', uint],
  15: ['status', { 3: ['code', uint] }],
  16: ['flags', fixed32],
};

const TIMES: Message = { 2: ['startTimeUnixNano', fixed64], 3: ['timeUnixNano', fixed64] };
const NUMBERS = ['dataPoints[]', { ...TIMES, 4: ['asDouble', double], 7: ATTRIBUTES }] as const;
const BUCKETS: Message = {
  ...TIMES,
  4: ['count', fixed64],
  5: ['sum', double],
  9: ATTRIBUTES,
  6: ['bucketCounts', packed(fixed64)],
  7: ['explicitBounds', packed(double)],
};
const METRIC: Message = {
  1: ['name', text],
  2: ['description', text],
  3: ['unit', text],
  5: ['gauge', { 1: NUMBERS }],
  7: ['sum', { 1: NUMBERS, 2: ['aggregationTemporality', uint], 3: ['isMonotonic', bool] }],
  9: ['histogram', { 1: ['dataPoints[]', BUCKETS], 2: ['aggregationTemporality', uint] }],
};

const REQUESTS: Readonly<Record<string, Message>> = {
  '/v1/traces': {
    1: ['resourceSpans[]', { 1: RESOURCE, 2: ['scopeSpans[]', { 1: SCOPE, 2: ['spans[]', SPAN] }] }],
  },
  '/v1/metrics': {
    1: ['resourceMetrics[]', { 1: RESOURCE, 2: ['scopeMetrics[]', { 1: SCOPE, 2: ['metrics[]', METRIC] }] }],
  },
};

/** Decodes the body of a request to this path. */
export function decodeOtlp(path: string, body: Uint8Array): object {
  const message = REQUESTS[path];
  if (message === undefined) throw new Error(`no signal is at ${path}`);
  return decode(message, body);
}

function decode(message: Message, bytes: Uint8Array): object {
  const reader = new BinaryReader(bytes);
  const fields: Record<string, unknown> = {};
  const lists: Record<string, unknown[]> = {};
  while (reader.pos < reader.len) {
    const [number, wire] = reader.tag();
    const [name, scalar] = fieldOf(message, number);
    if (wire !== scalar.wire) throw new Error(`${name} has the wire type ${wire}`);
    const value = scalar.read(reader);
    const list = name.slice(0, -2);
    if (name.endsWith('[]')) lists[list] = [...(lists[list] ?? []), value];
    else fields[name] = value;
  }
  return { ...fields, ...lists };
}

function fieldOf(message: Message, number: number): readonly [string, Scalar] {
  const [name, type] = message[number] ?? [];
  if (name === undefined || type === undefined) throw new Error(`the field ${number} is unknown`);
  if ('wire' in type) return [name, type];
  return [name, { wire: WireType.LengthDelimited, read: (reader) => decode(type, reader.bytes()) }];
}
