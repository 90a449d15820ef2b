// How much CPU time does one scan of a pod's connections take, with few sockets and with 50,000?
//
// All connections go to the monitored port, which is the worst case. As in a pod, they belong to other processes.
// Run: unshare --map-root-user --net sh -c 'ip link set lo up && npx --no-install node bench/pod-sockets.ts'

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { createClock } from '../lib/runtime/clock.ts';
import { ForeignConnections } from '../sidecar/observe/bypass/bypass-watch.ts';
import { OwnConnections } from '../sidecar/observe/bypass/own-connections.ts';
import { printTable } from './report.ts';

const [PORT, OWN_PORT] = [8_000, 15_582];
const SCANS = 5;
const HOLDERS = 5;

/** The number of connections that each helper process keeps open. Each connection has two sockets. */
const CONNECTIONS = 5_000;
const AT_ONCE = 100;

async function hold(host: string): Promise<void> {
  await once(createServer().listen(PORT, host), 'listening');
  for (let held = 0; held < CONNECTIONS; held += AT_ONCE)
    await Promise.all(Array.from({ length: AT_ONCE }, () => once(connect(PORT, host), 'connect')));
  process.once('disconnect', () => process.exit()).send?.('held');
}

async function measure(sockets: number): Promise<readonly string[]> {
  const own = new OwnConnections(createClock());
  const options = {
    folder: '/proc/net',
    own,
    ownPort: OWN_PORT,
    remotePorts: new Set([PORT]),
    proxyPorts: [],
  };
  const foreign = new ForeignConnections(options);
  await foreign.find();
  const before = process.cpuUsage();
  for (let scan = 0; scan < SCANS; scan++) await foreign.find();
  const { user, system } = process.cpuUsage(before);
  own.close();
  const residentMiB = process.memoryUsage.rss() / 2 ** 20;
  return [String(sockets), ((user + system) / SCANS / 1_000).toFixed(1), residentMiB.toFixed(0)];
}

async function compare(): Promise<void> {
  await once(createServer().listen(OWN_PORT, '127.0.0.1').unref(), 'listening');
  const few = await measure(1);
  const holders = Array.from({ length: HOLDERS }, (_, at) =>
    fork(import.meta.filename, [`127.0.0.${at + 2}`]),
  );
  await Promise.all(holders.map((holder) => once(holder, 'message')));
  printTable(['sockets', 'CPU ms a scan', 'resident MiB'], [few, await measure(2 * HOLDERS * CONNECTIONS)]);
  for (const holder of holders) holder.disconnect();
}

await (process.argv[2] === undefined ? compare() : hold(process.argv[2]));
