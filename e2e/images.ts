// The images that the tests need: Flyball, an etcd, a mock provider with a meter, and an agent that is unaware of
// Flyball.

import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rolldown } from 'rolldown';
import { parse } from 'yaml';
import { APP_START, createAppLayer } from '../scripts/image/app-layer.ts';
import { createNodeLayer } from '../scripts/image/node-layer.ts';
import { type Image, writeImage } from '../scripts/image/oci-image.ts';

const ROOT = new URL('../', import.meta.url).pathname;
const NODE = '/usr/local/bin/node';

/** That of the chart, and that which earlier charts ask for. Both are the same program. */
const ETCD_TAGS: readonly string[] = [
  parse(readFileSync(join(ROOT, 'helm/flyball/values.yaml'), 'utf8')).etcd.image.tag,
  '3.6.8',
];

/** Source files of programs by the names of their images. */
export type Programs = Readonly<Record<string, string>>;

const PROGRAMS: Programs = {
  'example.com/provider:1': 'examples/provider/main.ts',
  'example.com/agent:1': 'examples/agents/worker.ts',
};

/** Builds all of them, and those of `more`. `use` gets the archive of each; the files are gone afterwards. */
export async function buildImages(
  use: (archive: string) => Promise<void>,
  more: Programs = {},
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-e2e-'));
  const at = (name: string): string => join(folder, name);
  const build = async (
    name: string,
    layers: readonly string[],
    start: Pick<Image, 'command'>,
  ): Promise<void> => {
    await writeImage({ name, layers: layers.map(at), user: APP_START.user, ...start }, at('image.tar'));
    await use(at('image.tar'));
  };
  try {
    createNodeLayer(at('node'));
    await createAppLayer(at('app'));
    await build('flyball.dev/flyball:0.1.0', ['node', 'app'], APP_START);
    mkdirSync(at('etcd/usr/local/bin'), { recursive: true });
    const etcd = execFileSync(join(ROOT, 'scripts/etcd'), { encoding: 'utf8' }).trim();
    copyFileSync(etcd, at('etcd/usr/local/bin/etcd'));
    for (const tag of ETCD_TAGS)
      await build(`flyball.dev/etcd:${tag}`, ['etcd'], { command: ['/usr/local/bin/etcd'] });
    for (const [name, source] of Object.entries({ ...PROGRAMS, ...more })) {
      await bundle(source, at('program/app/main.js'));
      await build(name, ['node', 'program'], { command: [NODE, '/app/main.js'] });
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function bundle(source: string, file: string): Promise<void> {
  const written = await rolldown({ input: join(ROOT, source), platform: 'node' });
  await written.write({ file, format: 'esm', codeSplitting: false });
  await written.close();
}
