// A network namespace with only loopback, in which the names of internet.ts resolve. Run this file to start a command
// in one.

import { spawnSync } from 'node:child_process';
import { toWatched } from '../../../cli/run/direct/watched-hosts.ts';
import { PROVIDERS } from '../../../sidecar/protocol/providers.ts';
import { createFolder } from '../../folder.ts';
import { HOSTS, PUBLIC_ADDRESS, UNLISTED_ADDRESS } from './internet.ts';

/** Every run watches these hosts for bypasses, so none may resolve to the address of the unlisted hosts. */
const WATCHED_HOSTS = toWatched([], PROVIDERS, {}).flatMap(({ host, port }) => (port === 443 ? host : []));

const names = [...new Set([...HOSTS, ...WATCHED_HOSTS])];
const folder = createFolder({
  hosts: `127.0.0.1 localhost\n${PUBLIC_ADDRESS} ${names.join(' ')}\n`,
  'resolv.conf': 'nameserver 127.0.0.1\n',
});
const setUp = `(PATH="$PATH:/usr/sbin:/sbin"; ip link set lo up
  for address in ${PUBLIC_ADDRESS} ${UNLISTED_ADDRESS}; do ip addr add $address/32 dev lo; done)
  for name in hosts resolv.conf; do mount --bind '${folder.path}'/$name /etc/$name; done; exec "$0" "$@"`;
const words = ['--map-root-user', '--net', '--mount', 'sh', '-ec', setUp, ...process.argv.slice(2)];
process.exitCode = spawnSync('unshare', words, { stdio: 'inherit' }).status ?? 1;
folder.remove();
