// Starts a local etcd for the control plane of a benchmark or a test.

import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { type Member, startMember } from '../../examples/processes/member.ts';

/**
 * Starts an etcd on free ports, with its state in `data`. It does not wait for disk writes, because its data need not
 * survive a machine crash.
 */
export async function startEtcd(data: string): Promise<Member & { readonly url: string }> {
  const anyPort = 'http://127.0.0.1:0';
  const member = await startMember(
    findEtcd(),
    [
      ...['--data-dir', data, '--unsafe-no-fsync', '--listen-peer-urls', anyPort],
      ...['--listen-client-urls', anyPort, '--advertise-client-urls', anyPort],
    ],
    /serving client traffic.*"address":"([^"]+)"/,
  );
  return { ...member, url: `http://${member.said[1]}` };
}

function findEtcd(): string {
  const script = fileURLToPath(new URL('../../scripts/etcd', import.meta.url));
  return execFileSync(script, { encoding: 'utf8' }).trim();
}
