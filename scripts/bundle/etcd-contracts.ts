// The client of etcd reads its contracts from files beside it. A bundle has none, so they go into the code.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Plugin } from 'rolldown';

/** What is used of protobufjs, which the client of etcd brings. */
type Protobuf = { Root: new () => { loadSync(file: string, options: { keepCase: boolean }): object } };

/** For every bundle that speaks to etcd. Fails the build when the client has changed its way. */
export const ETCD_CONTRACTS: Plugin = {
  name: 'etcd-contracts',
  transform(code, file) {
    if (!file.endsWith('etcd3/lib/connection-pool.js')) return null;
    const { Root } = createRequire(file)('protobufjs') as Protobuf;
    const contracts = new Root().loadSync(join(file, '../../proto/rpc.proto'), { keepCase: true });
    const changed = code.replace(
      /\bloadSync(\)?)\(`[^`]+`/,
      (_, end) => `fromJSON${end}(${JSON.stringify(contracts)}`,
    );
    if (changed === code) throw new Error('etcd3 reads its contracts in another way: change ETCD_CONTRACTS');
    // No line moves.
    return { code: changed, map: null };
  },
};
