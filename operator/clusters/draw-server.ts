// The hub side of the link: authenticates the cluster, routes its `Draw` requests to the shard owner, and serves its
// `SyncStops` requests.

import { create } from '@bufbuild/protobuf';
import type { ServerUnaryCall } from '@grpc/grpc-js';
import { parseJsonText } from '../../core/common/json-text.ts';
import type { Draw, DrawReply } from '../../core/lease/protocol/chunk-messages.ts';
import { parseCopies } from '../../core/stops/hub-stops.ts';
import { toActionData } from '../../core/stops/stop-action.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { readDraw, toChunkMessage } from '../../lib/wire/draw-message.ts';
import type { Handlers } from '../../lib/wire/service-definition.ts';
import {
  type ControlService,
  DrawResponseSchema,
  SyncStopsResponseSchema,
} from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { HubStops } from './hub-stops.ts';

/** A replica of a hub. */
export type DrawServer = {
  readonly clusters: readonly string[];
  readonly stops: Pick<HubStops, 'sync'>;
  /** The address of the shard's owner, if that is another replica. */
  ownerOf(shard: number): string | undefined;
  shardAt(shard: number): { draw(cluster: string, draw: Draw): Promise<DrawReply | undefined> } | undefined;
};

/** Handles one `Draw` request. Never rejects. */
export async function serveDraw(
  server: DrawServer,
  ...[call, respond]: Parameters<Handlers<typeof ControlService>['draw']>
): Promise<void> {
  try {
    const cluster = identify(server, call);
    if (call.request.message === undefined)
      throw new Problem('INVALID', 'the message is not a valid DrawRequest');
    const draw = readDraw(call.request.message);
    const owner = server.ownerOf(draw.shard);
    if (owner !== undefined) return respond(null, create(DrawResponseSchema, { owner }));
    const reply = await server.shardAt(draw.shard)?.draw(cluster, draw);
    if (reply === undefined) throw new Problem('CONFLICT', 'no hub replica currently owns the shard');
    const chunks = reply.chunks.map((chunkReply) => ({
      ...toChunkMessage(chunkReply),
      refusal: chunkReply.refusal ?? '',
    }));
    respond(null, create(DrawResponseSchema, { session: reply.session, chunks }));
  } catch (error) {
    const { meaning, message } = toProblem(error);
    respond({ code: meaning.grpcCode, details: message });
  }
}

/** Handles one `SyncStops` request. Never rejects. */
export async function serveStops(
  server: DrawServer,
  ...[call, respond]: Parameters<Handlers<typeof ControlService>['syncStops']>
): Promise<void> {
  try {
    const cluster = identify(server, call);
    const { message } = call.request;
    if (message === undefined) throw new Problem('INVALID', 'the message is not a valid SyncStopsRequest');
    const copies = parseCopies(parseJsonText(message.copies));
    const actions = await server.stops.sync(cluster, { ...copies, isSaved: message.isSaved });
    respond(null, create(SyncStopsResponseSchema, { actions: JSON.stringify(actions.map(toActionData)) }));
  } catch (error) {
    const { meaning, message } = toProblem(error);
    respond({ code: meaning.grpcCode, details: message });
  }
}

function identify(
  server: DrawServer,
  call: Pick<ServerUnaryCall<unknown, unknown>, 'getAuthContext'>,
): string {
  const cluster = String(call.getAuthContext().sslPeerCertificate?.subject?.CN ?? '');
  if (!server.clusters.includes(cluster))
    throw new Problem(
      'FORBIDDEN',
      `the certificate is for the unknown cluster "${cluster}": add it to the hub's --clusters`,
    );
  return cluster;
}
