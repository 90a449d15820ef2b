// Three members of a real etcd with the flags of the chart, as processes that reach each other over IPv6.

import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { findFreePorts } from '../../examples/processes/free-port.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { readMemberFlags, toConfigFile } from '../../operator/etcd-member/member-flags.ts';
import { prepareMember } from '../../operator/etcd-member/prepare-member.ts';
import { EtcdClient } from '../../operator/store/etcd-client.ts';
import type { EtcdConnection } from '../../operator/store/etcd-connection.ts';
import { createCertificate } from '../certificate.ts';
import { createFolder } from '../folder.ts';
import { findEtcd, startProcess } from '../operator/store/etcd.ts';
import { until } from '../sidecar/until.ts';
import { SILENT } from '../silent-log.ts';
import { find, render } from './chart.ts';

const MEMBERS = [0, 1, 2];
const KEY = Buffer.from('kept');

describe('a member of a three-node etcd cluster', { timeout: 240_000 }, () => {
  const folder = createFolder();
  const running = new Map<number, ChildProcess>();
  const warnings: string[] = [];
  const log: Log = { ...SILENT, warn: (message) => void warnings.push(message) };
  let chartFlags: readonly string[];
  let ports: readonly number[];

  /** Per-member ports that replace 2379, 2380 and 2381. */
  const portOf = (member: number, port: number): number => ports[3 * member + port - 2379] ?? 0;

  async function start(member: number): Promise<void> {
    const words = chartFlags.map((flag) =>
      flag
        .replaceAll('$(POD_NAME)', `limits-etcd-${member}`)
        .replace(
          /limits-etcd-(\d)\.[\w.-]+:(\d+)/g,
          (_, of, port) => `[::1]:${portOf(Number(of), Number(port))}`,
        )
        .replace(/(?<=0\.0\.0\.0:)\d+/, (port) => String(portOf(member, Number(port))))
        .replace('/var/lib/etcd/data', folder.pathOf(`data-${member}`))
        .replace(/\/etc\/etcd\/\w+\.(crt|key)/, (_, kind) =>
          folder.pathOf(kind === 'key' ? 'tls-key.pem' : 'tls.pem'),
        ),
    );
    const flags = readMemberFlags([...words, '--unsafe-no-fsync']);
    folder.write(`config-${member}`, toConfigFile(flags, await prepareMember(flags, log)));
    running.set(
      member,
      await startProcess(await findEtcd(), ['--config-file', folder.pathOf(`config-${member}`)]),
    );
  }

  async function kill(member: number): Promise<void> {
    const process = running.get(member);
    if (process?.kill('SIGKILL')) await once(process, 'exit');
    running.delete(member);
  }

  const wipe = (member: number): void => rmSync(folder.pathOf(`data-${member}`), { recursive: true });

  async function ask<T>(member: number, call: (etcd: EtcdConnection) => Promise<T>): Promise<T> {
    const [cert, key] = [readFileSync(folder.pathOf('tls.pem')), readFileSync(folder.pathOf('tls-key.pem'))];
    const urls = [new URL(`https://[::1]:${portOf(member, 2379)}`)];
    const client = new EtcdClient({ urls, readTls: () => ({ ca: cert, own: { cert, key } }) }, createClock());
    return client.call({ deadlineMs: 60_000, isRepeatable: true }, call).finally(() => client.close());
  }

  async function read(member: number): Promise<{ readonly value: string; readonly id: string }> {
    const { kvs, header } = await ask(member, (etcd) => etcd.kv.range({ key: KEY }));
    return { value: String(kvs[0]?.value), id: header.member_id };
  }

  beforeAll(async () => {
    const { args } = find(render('etcd.replicas=3'), 'StatefulSet', 'limits-etcd').spec.template.spec
      .initContainers[0];
    chartFlags = args.slice(args.indexOf('--') + 1);
    ports = await findFreePorts(9, '::');
    await createCertificate(folder, 'tls', 'IP:::1');
    await Promise.all(MEMBERS.map(start));
    await ask(0, (etcd) => etcd.kv.put({ key: KEY, value: Buffer.from('1') }));
  }, 240_000);

  afterAll(async () => {
    await Promise.all(MEMBERS.map(kill));
    folder.remove();
  });

  it('keeps its identity when it restarts with its data', async () => {
    const before = await read(1);
    await kill(1);
    await start(1);
    expect(await read(1)).toEqual(before);
  });

  it('waits for its peers and rejoins as a new member after losing its data', async () => {
    const before = await read(1);
    await Promise.all(MEMBERS.map(kill));
    wipe(1);
    warnings.length = 0;
    const started = [start(1)];
    const logged = (words: string) =>
      until(
        () => warnings.join(),
        (all) => all.includes(words),
      );
    await logged('waiting for the other members to respond');
    started.push(start(0));
    await logged('waiting for a quorum');
    await Promise.all([...started, start(2)]);
    // Quorum now depends on the replaced member.
    await kill(0);
    const after = await read(1);
    expect(after.value).toBe('1');
    expect(after.id).not.toBe(before.id);
  });
});
