// The hub side of the link: authenticates the cluster and routes its `Draw` request to the shard owner.

import { create } from '@bufbuild/protobuf';
import type { Draw, DrawReply } from '../../core/lease/protocol/chunk-messages.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { readDraw, toChunkMessage } from '../../lib/wire/draw-message.ts';
import type { Handlers } from '../../lib/wire/service-definition.ts';
import { type ControlService, DrawResponseSchema } from '../../proto/gen/flyball/v1/control_service_pb.ts';

/** A replica of a hub. */
export type DrawServer = {
  readonly clusters: readonly string[];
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
    const cluster = String(call.getAuthContext().sslPeerCertificate?.subject?.CN ?? '');
    if (!server.clusters.includes(cluster))
      throw new Problem(
        'FORBIDDEN',
        `the certificate is for the unknown cluster "${cluster}": add it to the hub's --clusters`,
      );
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
