// The messages between the replicas of a gateway. See proto/flyball/v1/gateway_peer.proto.

import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import {
  ForwardedCallSchema,
  PeerReplySchema,
  PeerRequestSchema,
  type PeerState,
} from '../../../../proto/gen/flyball/v1/gateway_peer_pb.ts';
import type { PeerAnnouncement } from '../../../control/control-peers.ts';
import type { RecordCopy } from '../../../steps/record-store.ts';
import { type Fields, fieldValue } from '../../../transport/http1/fields.ts';
import type { Caller } from '../callers/caller-access.ts';
import type { ClientCertificate } from '../callers/client-certificate.ts';

/** The newest version that this replica speaks. */
export const PROTOCOL_VERSION = 1;

export const MAX_MESSAGE_BYTES = 16 * 2 ** 20;

const CALL_HEADER = 'flyball-forwarded';

/**
 * The headers that mark a forwarded call. A replica removes those that a caller has sent. A replica of 0.7 also believes
 * the user in `flyball-member`.
 */
export const CALL_HEADERS = [CALL_HEADER, 'flyball-member'];

const TARGET = `/${PeerRequestSchema.typeName}`;

export type Heartbeat = { readonly peer?: PeerAnnouncement | undefined; readonly state: PeerState };

export type PeerRequest =
  | { readonly case: 'heartbeat'; readonly value: Heartbeat }
  | { readonly case: 'hasIssued'; readonly value: string }
  | { readonly case: 'copies'; readonly value: { readonly store: string; readonly copies: RecordCopy[] } }
  | { readonly case: 'awaitCopies'; readonly value: string };

export type PeerReply = { readonly heartbeat?: Heartbeat | undefined; readonly isConfirmed?: boolean };

/** What a replica knows about a call that it forwards, apart from the request itself. */
export type PeerCall = {
  readonly certificate?: ClientCertificate | undefined;
  /** The id of the replica that forwarded the call. */
  readonly senderId: string;
};

/** Returns the target and the body of the POST that carries this request. */
export function encodeRequest(request: PeerRequest): { readonly target: string; readonly body: Buffer } {
  const message = create(PeerRequestSchema, { request });
  return { target: TARGET, body: Buffer.from(toBinary(PeerRequestSchema, message)) };
}

/** Returns undefined if the request is of no known kind. Throws if it is malformed. */
export function decodeRequest(target: string, body: Buffer): PeerRequest | undefined {
  const request = target === TARGET ? fromBinary(PeerRequestSchema, body).request : undefined;
  return request?.case === undefined ? undefined : request;
}

/** Returns the body of the response that carries this reply. */
export function encodeReply(reply: PeerReply): Buffer {
  return Buffer.from(toBinary(PeerReplySchema, create(PeerReplySchema, reply)));
}

/** Throws if the body is malformed. */
export function decodeReply(body: Buffer): PeerReply {
  return fromBinary(PeerReplySchema, body);
}

/** Returns the header that marks a forwarded call. */
export function encodeCall({ certificate }: Caller, senderId: string): Fields {
  const message = create(ForwardedCallSchema, { senderId, ...(certificate && { certificate }) });
  return [CALL_HEADER, Buffer.from(toBinary(ForwardedCallSchema, message)).toString('base64')];
}

/** Returns undefined if the request is not a forwarded call. Throws if its header is malformed. */
export function findForwardedCall(fields: Fields): PeerCall | undefined {
  const text = fieldValue(fields, CALL_HEADER);
  return text === undefined ? undefined : fromBinary(ForwardedCallSchema, Buffer.from(text, 'base64'));
}
