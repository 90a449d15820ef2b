// Serves a gateway's requests about its records. The scope always comes from the stream, never from the request.

import { create, type MessageInitShape } from '@bufbuild/protobuf';
import { parseJsonText } from '../../core/common/json-text.ts';
import { parseKeyRecords } from '../../core/gateway/key-record.ts';
import { parseMovedUsage } from '../../core/gateway/moved-usage.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import {
  type GatewayStoreReply,
  GatewayStoreReplySchema,
  type GatewayStoreRequest,
} from '../../proto/gen/flyball/v1/gateway_store_pb.ts';
import { GATEWAY } from '../inject/gateway-caller.ts';
import type { MovedUsageRegister } from './moved-usage.ts';
import type { SharedKeys } from './shared-keys.ts';
import type { GatewayScope, SharedOwners } from './shared-owners.ts';

export type GatewayStores = {
  readonly owners: SharedOwners;
  readonly keys: SharedKeys;
  readonly usage: MovedUsageRegister;
};

/** Handles one request. Never rejects. */
export async function serveGatewayRequest(
  stores: GatewayStores,
  scope: GatewayScope,
  request: GatewayStoreRequest,
): Promise<GatewayStoreReply> {
  const reply = await perform(stores, scope, request).catch((error: unknown) => {
    const { code, message } = toProblem(error);
    return { code, problem: message };
  });
  return create(GatewayStoreReplySchema, { ...reply, number: request.number });
}

async function perform(
  { owners, keys, usage }: GatewayStores,
  scope: GatewayScope,
  { operation, proposedSecret }: GatewayStoreRequest,
): Promise<MessageInitShape<typeof GatewayStoreReplySchema>> {
  switch (operation.case) {
    case 'claim': {
      const { key, user, obsoleteMs } = operation.value;
      await owners.claim(scope, key, user, Number(obsoleteMs) || undefined);
      return {};
    }
    case 'ownersOf':
      return { owners: (await owners.ownersOf(scope, operation.value.keys)).map((user) => user ?? '') };
    case 'release':
      await owners.release(scope, operation.value);
      return {};
    case 'secret':
      return { secret: await owners.secret(scope, proposedSecret) };
    case 'recordKeys':
      // Otherwise the sidecar of any agent in the namespace could raise a cap.
      if ((scope.serviceAccount ?? GATEWAY) !== GATEWAY)
        throw new Problem(
          'FORBIDDEN',
          `only the service account ${GATEWAY} may record keys: issue tokens with kubectl flyball token`,
        );
      await keys.record(scope.namespace, parseKeyRecords(parseJsonText(operation.value)));
      return {};
    case 'moveUsage': {
      if ((scope.serviceAccount ?? GATEWAY) !== GATEWAY)
        throw new Problem('FORBIDDEN', `only the service account ${GATEWAY} may move usage`);
      const moved = parseMovedUsage(parseJsonText(operation.value));
      if (moved === undefined) throw new Problem('INVALID', 'move_usage has an invalid entry, or too many');
      await usage.charge(scope.namespace, moved);
      return {};
    }
    case undefined:
      throw new Problem(
        'UNSUPPORTED',
        'the control plane does not recognize this request; upgrade the control plane',
      );
  }
}
