// Writes an image as an OCI layout in one archive
// (https://github.com/opencontainers/image-spec/blob/v1.1.0/image-layout.md), using only tar: `kind load
// image-archive`, `ctr images import` and `skopeo copy` accept it. The same input makes the same image.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  createReadStream,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Labels } from './labels.ts';
import { writeTar } from './tar.ts';

export type Image = {
  /** NAME:TAG, with the registry where there is one. */
  readonly name: string;
  /** Directories that become layers, later ones on top. */
  readonly layers: readonly string[];
  readonly command: readonly string[];
  /** The user that the image runs as, in the form UID:GID. */
  readonly user: string;
  /** The image labels. They are also written as annotations, where registries look for them. */
  readonly labels?: Labels;
};

/** An image whose layers differ by architecture, such as `amd64`. */
export type MultiArchImage = Omit<Image, 'layers'> & {
  readonly layers: ReadonlyMap<string, Image['layers']>;
};

/** This machine's CPU architecture, in OCI and Go naming. */
export const OWN_ARCHITECTURE = process.arch === 'x64' ? 'amd64' : process.arch;

type Descriptor = { readonly mediaType: string; readonly digest: string; readonly size: number };

const OCI = 'application/vnd.oci.image';

/**
 * Writes an image for this machine's architecture, which `docker load` also accepts. Its layers are not compressed, so
 * it is quick to write and to load.
 */
export function writeImage(image: Image, file: string): Promise<void> {
  return writeLayout(image.name, file, async (blobs) => {
    const manifest = await addManifest(blobs, image, OWN_ARCHITECTURE, false);
    addDockerManifest(join(blobs, '../..'), image.name, manifest);
    return manifest;
  });
}

/** Writes manifest.json, which Docker's classic image store reads instead of the OCI index. */
function addDockerManifest(folder: string, name: string, manifest: Descriptor): void {
  const pathOf = ({ digest }: Descriptor): string => `blobs/${digest.replace(':', '/')}`;
  const { config, layers } = JSON.parse(readFileSync(join(folder, pathOf(manifest)), 'utf8')) as {
    readonly config: Descriptor;
    readonly layers: readonly Descriptor[];
  };
  const entry = { Config: pathOf(config), RepoTags: [name], Layers: layers.map(pathOf) };
  writeFileSync(join(folder, 'manifest.json'), JSON.stringify([entry]));
}

/** Writes an image for a registry. Its layers are compressed, so a push changes no digest. */
export function writeMultiArchImage(image: MultiArchImage, file: string): Promise<void> {
  return writeLayout(image.name, file, async (blobs) => {
    const manifests: Descriptor[] = [];
    for (const [architecture, layers] of image.layers)
      manifests.push(await addManifest(blobs, { ...image, layers }, architecture, true));
    const mediaType = `${OCI}.index.v1+json`;
    return addJson(blobs, mediaType, { schemaVersion: 2, mediaType, manifests, annotations: image.labels });
  });
}

/** The SHA-256 of a file, in hexadecimal. */
export async function hashFile(file: string): Promise<string> {
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(file)) hash.update(chunk as Buffer);
  return hash.digest('hex');
}

async function writeLayout(
  name: string,
  file: string,
  add: (blobs: string) => Promise<Descriptor>,
): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-image-'));
  try {
    const blobs = join(folder, 'blobs', 'sha256');
    mkdirSync(blobs, { recursive: true });
    const annotations = {
      'io.containerd.image.name': name,
      'org.opencontainers.image.ref.name': tagOf(name),
    };
    const index = { schemaVersion: 2, manifests: [{ ...(await add(blobs)), annotations }] };
    writeFileSync(join(folder, 'index.json'), JSON.stringify(index));
    writeFileSync(join(folder, 'oci-layout'), '{"imageLayoutVersion":"1.0.0"}');
    writeTar(file, folder, readdirSync(folder).sort());
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function addManifest(
  blobs: string,
  { layers: directories, command, user, labels }: Image,
  architecture: string,
  isCompressed: boolean,
): Promise<Descriptor & { readonly platform: object }> {
  const [layers, diffIds]: [Descriptor[], string[]] = [[], []];
  for (const directory of directories) {
    const file = join(blobs, 'new');
    writeTar(file, directory, ['.']);
    const plain = await hashFile(file);
    diffIds.push(`sha256:${plain}`);
    layers.push(
      isCompressed ? await addCompressed(blobs, file) : addFile(blobs, `${OCI}.layer.v1.tar`, file, plain),
    );
  }
  const platform = { architecture, os: 'linux' };
  const config = addJson(blobs, `${OCI}.config.v1+json`, {
    created: '1970-01-01T00:00:00Z',
    ...platform,
    rootfs: { type: 'layers', diff_ids: diffIds },
    config: { Entrypoint: command, User: user, Env: ['PATH=/usr/local/bin:/usr/bin:/bin'], Labels: labels },
  });
  const mediaType = `${OCI}.manifest.v1+json`;
  return {
    ...addJson(blobs, mediaType, { schemaVersion: 2, mediaType, config, layers, annotations: labels }),
    platform,
  };
}

async function addCompressed(blobs: string, file: string): Promise<Descriptor> {
  execFileSync('gzip', ['--no-name', file]);
  return addFile(blobs, `${OCI}.layer.v1.tar+gzip`, `${file}.gz`, await hashFile(`${file}.gz`));
}

function addFile(blobs: string, mediaType: string, file: string, hex: string): Descriptor {
  renameSync(file, join(blobs, hex));
  return { mediaType, digest: `sha256:${hex}`, size: statSync(join(blobs, hex)).size };
}

function addJson(blobs: string, mediaType: string, value: unknown): Descriptor {
  const text = JSON.stringify(value);
  const hex = createHash('sha256').update(text).digest('hex');
  writeFileSync(join(blobs, hex), text);
  return { mediaType, digest: `sha256:${hex}`, size: Buffer.byteLength(text) };
}

function tagOf(name: string): string {
  return name.slice(name.lastIndexOf(':') + 1);
}
