// A network namespace with only loopback, in which the names of internet.ts resolve. Run this file to start a command
// in one.

import { spawnSync } from 'node:child_process';
import { createFolder } from '../../folder.ts';
import { HOSTS, PUBLIC_ADDRESS } from './internet.ts';

const folder = createFolder({
  hosts: `127.0.0.1 localhost\n${PUBLIC_ADDRESS} ${HOSTS.join(' ')}\n`,
  'resolv.conf': 'nameserver 127.0.0.1\n',
});
const setUp = `(PATH="$PATH:/usr/sbin:/sbin"; ip link set lo up && ip addr add ${PUBLIC_ADDRESS}/32 dev lo)
  for name in hosts resolv.conf; do mount --bind '${folder.path}'/$name /etc/$name; done; exec "$0" "$@"`;
const words = ['--map-root-user', '--net', '--mount', 'sh', '-ec', setUp, ...process.argv.slice(2)];
process.exitCode = spawnSync('unshare', words, { stdio: 'inherit' }).status ?? 1;
folder.remove();
