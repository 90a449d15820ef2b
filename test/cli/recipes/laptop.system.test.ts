import { expect, it } from 'vitest';
import { runProgram } from '../../../e2e/cluster/program.ts';

const START = `import { runOnLaptop } from '${new URL('laptop.ts', import.meta.url)}';
process.stdout.write((await runOnLaptop(['stat --file-system --format=%T /sys/fs/cgroup'])).stdout);`;

it('the simulated laptop starts on a machine with cgroup v2', { timeout: 180_000 }, async () => {
  const machine =
    'mount -t tmpfs tmpfs /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup; exec "$0" -e "$1"';
  // In the machine's own cgroup namespace, a new mount would reset the options of its hierarchy.
  const args = ['--mount', '--cgroup', 'sh', '-ec', machine, process.execPath, START];
  expect(await runProgram('unshare', args)).toBe('cgroup2fs\n');
});
