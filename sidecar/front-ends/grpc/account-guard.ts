// Denies the RPCs of accounts that may not use a method. The rules are those of the HTTP port.

import { type ServerUnaryCall, type ServerWritableStream, type sendUnaryData, status } from '@grpc/grpc-js';
import {
  ACCOUNT_NOT_ALLOWED,
  type Accounts,
  describeOwner,
} from '../../../lib/runtime/sockets/local-peer.ts';
import type { Connections } from './connections.ts';
import { toGrpcError } from './grpc-denial.ts';

type Rpc = ServerUnaryCall<unknown, unknown> | ServerWritableStream<unknown, unknown>;
type Handler = (rpc: Rpc, reply?: sendUnaryData<unknown>) => void;

/** Returns handlers that serve only the owner, and the accounts that `accountsOf` returns for their method. */
export function guardAccounts<Methods extends object>(
  handlers: Methods,
  connections: Connections,
  accountsOf: (method: keyof Methods) => Accounts,
): Methods {
  const guard =
    (handle: Handler, accounts: Accounts): Handler =>
    async (rpc, reply) => {
      const isTrusted = await connections.isTrusted(rpc.getPeer(), accounts);
      if (rpc.cancelled) return;
      if (isTrusted) return handle(rpc, reply);
      const detail = `Only ${describeOwner()} may use this method: see docs/guides/shared-machine.md.`;
      const error = toGrpcError(status.PERMISSION_DENIED, detail, ACCOUNT_NOT_ALLOWED);
      if (reply === undefined) rpc.emit('error', error);
      else reply(error);
    };
  const guarded = Object.entries(handlers).map(([method, handle]) => {
    // The casts are safe: each method keeps its name, and gets its own arguments.
    const accounts = accountsOf(method as keyof Methods);
    return [method, accounts === 'any' ? handle : guard(handle, accounts)];
  });
  return Object.fromEntries(guarded) as Methods;
}
