// The images that the tests need: Flyball, an etcd, a mock provider with a meter, and an agent that is unaware of
// Flyball.

import { execFileSync } from 'node:child_process';
import { cpSync, globSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bundleSingleFile } from '../scripts/bundle/single-file.ts';
import { APP_START, addCommand } from '../scripts/image/app-layer.ts';
import { createNodeLayer, NODE_PROGRAM } from '../scripts/image/node-layer.ts';
import { writeImage } from '../scripts/image/oci-image.ts';
import { ETCD_REPOSITORY, ETCD_VERSION, IMAGE } from '../scripts/release/version.ts';

const ROOT = new URL('../', import.meta.url).pathname;

/** The etcd of the current chart. */
const ETCD_IMAGE = `${ETCD_REPOSITORY}:v${ETCD_VERSION}`;

/** The names that earlier charts and those in `fixtures/` use, each with the current image that stands in for it. */
export const IMAGE_ALIASES: Readonly<Record<string, string>> = {
  'flyball.dev/flyball:0.1.0': IMAGE,
  'flyball.dev/etcd:3.6.8': ETCD_IMAGE,
  'flyball.dev/etcd:3.6.18': ETCD_IMAGE,
};

/** The files of `make build` that Flyball's image needs. The demo and the release tests run the real image. */
const APP_FILES = ['package.json', 'dist/bundle', 'dist/dashboard'];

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

/**
 * Builds the image of another checkout, under the name `name`. Only the layer of Node is ours, because an earlier version
 * may not find this machine's libraries. `use` receives the archive and must not retain it.
 */
export async function buildImageOf(
  checkout: string,
  name: string,
  use: (archive: string) => Promise<void>,
): Promise<void> {
  const folder = createImageFolder();
  try {
    const words = ['scripts/build-layers.ts', join(folder, 'other')];
    execFileSync(join(checkout, 'node_modules/node/bin/node'), words, { cwd: checkout });
    await writeArchive(folder, name, ['node', 'other/app'], APP_START.command);
    await use(toArchivePath(folder, name));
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
  for (const path of APP_FILES) cpSync(join(ROOT, path), join(folder, 'app/app', path), { recursive: true });
  addCommand(join(folder, 'app'));
  await writeArchive(folder, IMAGE, ['node', 'app'], APP_START.command);
  await writeEtcdStandIn(folder);
  await writeProgramImages(folder, PROGRAMS);
}

/**
 * Writes a stand-in for etcd's official image to `folder`, because the testbed cannot pull, and resolves to its archive.
 * It follows etcd's Dockerfile: the user is root, there is no entry point, and root owns /var/lib/etcd.
 */
export async function writeEtcdStandIn(folder: string): Promise<string> {
  const [layer, archive] = [join(folder, 'etcd'), toArchivePath(folder, ETCD_IMAGE)];
  mkdirSync(join(layer, 'var/lib/etcd'), { recursive: true });
  const etcd = execFileSync(join(ROOT, 'scripts/etcd'), { encoding: 'utf8' }).trim();
  cpSync(etcd, join(layer, 'usr/local/bin/etcd'), { dereference: true });
  await writeImage({ name: ETCD_IMAGE, layers: [layer], user: '0:0', command: [] }, archive);
  return archive;
}

async function writeProgramImages(folder: string, programs: Programs): Promise<void> {
  for (const [name, source] of Object.entries(programs)) {
    await bundleSingleFile(source, join(folder, 'program/app/main.js'));
    await writeArchive(folder, name, ['node', 'program'], [NODE_PROGRAM, '/app/main.js']);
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
    toArchivePath(folder, name),
  );
}

function toArchivePath(folder: string, name: string): string {
  return join(folder, `${encodeURIComponent(name)}.tar`);
}
