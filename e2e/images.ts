// The images that the tests need: Flyball, an etcd, a mock provider with a meter, and an agent that is unaware of
// Flyball.

import { execFileSync } from 'node:child_process';
import { copyFileSync, globSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rolldown } from 'rolldown';
import { APP_START, createAppLayer } from '../scripts/image/app-layer.ts';
import { createNodeLayer } from '../scripts/image/node-layer.ts';
import { writeImage } from '../scripts/image/oci-image.ts';
import { ETCD_VERSION, VERSION } from '../scripts/release/version.ts';

const ROOT = new URL('../', import.meta.url).pathname;
const NODE = '/usr/local/bin/node';

/** The image tags used by the current chart and by the charts in `fixtures/`. Both refer to the same build. */
const FLYBALL_TAGS = [VERSION, '0.1.0'];
const ETCD_TAGS = [ETCD_VERSION, '3.6.8'];

/** Program source files, keyed by image name. */
export type Programs = Readonly<Record<string, string>>;

const PROGRAMS: Programs = {
  'example.com/provider:1': 'examples/provider/main.ts',
  'example.com/agent:1': 'examples/agents/worker.ts',
};

/** Set by `prebuildImages`: the folder of the archives that all clusters of a run share. */
const PREBUILT = 'FLYBALL_E2E_IMAGES';

/** Builds the default images once, for this process and its children. Resolves to a function that deletes them. */
export async function prebuildImages(): Promise<() => void> {
  const folder = createImageFolder();
  await writeUsualImages(folder);
  process.env[PREBUILT] = folder;
  return () => rmSync(folder, { recursive: true });
}

/** Builds the default images and those in `more`. `use` receives each archive and must not retain it. */
export async function buildImages(
  use: (archive: string) => Promise<void>,
  more: Programs = {},
): Promise<void> {
  const folder = createImageFolder();
  const prebuilt = process.env[PREBUILT];
  try {
    if (prebuilt === undefined) await writeUsualImages(folder);
    await writeProgramImages(folder, more);
    const folders = prebuilt === undefined ? [folder] : [prebuilt, folder];
    for (const archive of globSync(folders.map((path) => join(path, '*.tar')))) await use(archive);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** A folder for archives, and for the layers that they are made of. */
function createImageFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-e2e-'));
  createNodeLayer(join(folder, 'node'));
  return folder;
}

async function writeUsualImages(folder: string): Promise<void> {
  await createAppLayer(join(folder, 'app'));
  for (const tag of FLYBALL_TAGS)
    await writeArchive(folder, `flyball.dev/flyball:${tag}`, ['node', 'app'], APP_START.command);
  mkdirSync(join(folder, 'etcd/usr/local/bin'), { recursive: true });
  const etcd = execFileSync(join(ROOT, 'scripts/etcd'), { encoding: 'utf8' }).trim();
  copyFileSync(etcd, join(folder, 'etcd/usr/local/bin/etcd'));
  for (const tag of ETCD_TAGS)
    await writeArchive(folder, `flyball.dev/etcd:${tag}`, ['etcd'], ['/usr/local/bin/etcd']);
  await writeProgramImages(folder, PROGRAMS);
}

async function writeProgramImages(folder: string, programs: Programs): Promise<void> {
  for (const [name, source] of Object.entries(programs)) {
    await bundle(source, join(folder, 'program/app/main.js'));
    await writeArchive(folder, name, ['node', 'program'], [NODE, '/app/main.js']);
  }
}

function writeArchive(
  folder: string,
  name: string,
  layers: readonly string[],
  command: readonly string[],
): Promise<void> {
  return writeImage(
    { name, layers: layers.map((layer) => join(folder, layer)), user: APP_START.user, command },
    join(folder, `${encodeURIComponent(name)}.tar`),
  );
}

async function bundle(source: string, file: string): Promise<void> {
  const written = await rolldown({ input: join(ROOT, source), platform: 'node' });
  await written.write({ file, format: 'esm', codeSplitting: false });
  await written.close();
}
