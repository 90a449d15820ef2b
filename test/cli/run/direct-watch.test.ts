// The scan for direct connections, with the platform as an argument.

import { rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { watchDirectCalls } from '../../../cli/run/direct/direct-watch.ts';
import { createLsofScan } from '../../../cli/run/direct/lsof-scan.ts';
import { createProcScan } from '../../../cli/run/direct/proc-scan.ts';
import type { SocketScan } from '../../../cli/run/direct/socket-scan.ts';
import { ContactedHosts } from '../../../cli/run/observe/contacted-hosts.ts';
import { findCoverageFailure } from '../../../cli/run/output/coverage.ts';
import { folderOf } from '../../temporary-folder.ts';
import { checkScan } from './socket-scan-contract.ts';

async function watchOnce(scan: SocketScan) {
  const hosts = new ContactedHosts();
  const warnings: string[] = [];
  const end = await watchDirectCalls({
    scan,
    destinations: [{ upstream: 'gateway', host: '192.0.2.1', port: 443, isAlone: true, networks: [] }],
    capture: 'off',
    hosts,
    log: { warn: (text) => void warnings.push(text) },
  });
  const scanFailure = await end();
  return {
    warnings,
    verdict: findCoverageFailure({ ...hosts.lists(), governedCalls: 1, unmatchedPolicies: [], scanFailure }),
  };
}

function procWithSocket() {
  const proc = folderOf({
    [`${process.pid}/task/${process.pid}/children`]: '7 ',
    '7/comm': 'curl\n',
    '7/fd/0': '',
    'net/tcp': '',
  });
  symlinkSync('socket:[99]', proc.pathOf('7/fd/3'));
  let nowMs = 0;
  return {
    proc,
    scan: createProcScan(proc.path, { nowMs: () => (nowMs += 1_000) }),
    setState: (state: string) =>
      writeFileSync(proc.pathOf('net/tcp'), `0: 0100007F:9000 010200C0:01BB ${state} 0:0 0:0 0 0 0 99 1\n`),
  };
}

describe('on Linux', () => {
  it('reports a socket once it has connected', async () => {
    const { scan, setState } = procWithSocket();
    setState('02');
    expect((await watchOnce(scan)).verdict).toBeUndefined();
    setState('01');
    expect((await watchOnce(scan)).verdict).toContain('192.0.2.1 (gateway, from curl)');
  });

  it('does not read the tables for a known socket, and forgets a closed one', async () => {
    const { proc, scan, setState } = procWithSocket();
    setState('01');
    await scan();
    // Reading this link would fail.
    symlinkSync('tcp6', proc.pathOf('net/tcp6'));
    expect((await scan()).connections).toHaveLength(1);
    rmSync(proc.pathOf('7/fd/3'));
    expect((await scan()).connections).toEqual([]);
  });
});

it.each([
  ['/proc', (path: string) => createProcScan(path, { nowMs: () => 0 })],
  ['ps and lsof', createLsofScan],
])('without %s, the run warns at the start and fails --require-governed', async (_, create) => {
  expect(await watchOnce(create(folderOf().path))).toEqual({
    warnings: [expect.stringContaining('bypasses may go unreported')],
    verdict: expect.stringMatching(/^failed to scan for direct connections: .*ENOENT/),
  });
});

it("this platform's scan finds a grandchild's connection", () => checkScan(process.platform, '127.0.0.1'));
