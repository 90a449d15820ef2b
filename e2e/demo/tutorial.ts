// Prints and runs the commands of the tutorial, so that the demo and the page cannot differ.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { IMAGES } from '../../scripts/image/images.ts';
import { runProgram } from '../cluster/program.ts';
import { writeEtcdStandIn } from '../images.ts';
import { type Placeholders, readSection, type Section, scriptOf } from '../manual.ts';
import type { DemoCluster } from './demo-cluster.ts';
import { withProgress } from './progress.ts';

const ROOT = join(import.meta.dirname, '../..');

/** Prints a section's YAML, and then each of its commands with the output. Rejects at the first failure. */
export async function follow(
  cluster: DemoCluster,
  section: Section,
  placeholders?: Placeholders,
): Promise<void> {
  for (const yaml of readSection(section, 'yaml')) console.log(yaml);
  for (const command of scriptOf(section, placeholders).trim().split('\n')) {
    console.log(`$ ${command}`);
    const running = cluster.run('sh', ['-ec', `cd "$0"\n${command}`, ROOT]);
    process.stdout.write(await withProgress(`waiting for ${command.split(' ', 2).join(' ')}`, running));
  }
}

/** Builds the images, and loads them onto the cluster's nodes. */
export async function provideImages(cluster: DemoCluster): Promise<void> {
  if (cluster.tool === 'kind')
    return follow(cluster, 'docs/start/kubernetes.md#build-the-images', {
      'kind:flyball': `kind:${cluster.name}`,
    });
  console.log('$ make image');
  await withProgress('building the images', runProgram('make', ['-C', ROOT, 'image']));
  console.log(
    'Loading the images onto the node, with a local build of etcd, because the testbed cannot pull images.',
  );
  const folder = mkdtempSync(join(tmpdir(), 'flyball-etcd-'));
  try {
    const archives = [
      ...IMAGES.map(({ repository }) => join(ROOT, `${repository}.tar`)),
      await writeEtcdStandIn(folder),
    ];
    for (const archive of archives) await withProgress(`loading ${basename(archive)}`, cluster.load(archive));
  } finally {
    rmSync(folder, { recursive: true });
  }
}
