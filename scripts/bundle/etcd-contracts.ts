// Inlines the proto files of the etcd client. The client reads them from its own folder, which a bundle does not have.

import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Plugin } from 'rolldown';

/** The part of protobufjs that is used here. It is a dependency of the etcd client. */
type Protobuf = { Root: new () => { loadSync(file: string, options: { keepCase: boolean }): object } };

/**
 * A plugin that inlines the proto files, for every bundle that uses etcd. It fails the build if the client has changed
 * how it loads them.
 */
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
    // Line numbers do not change, so no source map is needed.
    return { code: changed, map: null };
  },
};
