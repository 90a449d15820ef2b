// Writes an image as an OCI layout in one archive (https://github.com/opencontainers/image-spec/blob/v1.1.0/image-layout.md), with tar
// alone: `kind load image-archive`, `ctr images import` and `skopeo copy` take it. The same input makes the same image.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  createReadStream,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export type Image = {
  /** NAME:TAG, with the registry where there is one. */
  readonly name: string;
  /** Directories that become layers, later ones on top. */
  readonly layers: readonly string[];
  readonly command: readonly string[];
  /** UID:GID. */
  readonly user: string;
};

type Descriptor = { readonly mediaType: string; readonly digest: string; readonly size: number };

const OCI = 'application/vnd.oci.image';

/** Keeps the builder's user names and file times out of the image. */
const REPRODUCIBLE = [
  '--sort=name',
  '--mtime=@0',
  '--owner=0',
  '--group=0',
  '--numeric-owner',
  '--format=gnu',
];

/** Writes the image to a file. Throws when tar fails. */
export async function writeImage({ name, layers, command, user }: Image, file: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-image-'));
  try {
    const blobs = join(folder, 'blobs', 'sha256');
    mkdirSync(blobs, { recursive: true });
    const descriptors: Descriptor[] = [];
    for (const layer of layers) descriptors.push(await addLayer(blobs, layer));
    const platform = { architecture: process.arch === 'x64' ? 'amd64' : process.arch, os: 'linux' };
    const config = addJson(blobs, `${OCI}.config.v1+json`, {
      created: '1970-01-01T00:00:00Z',
      ...platform,
      rootfs: { type: 'layers', diff_ids: descriptors.map(({ digest }) => digest) },
      config: { Entrypoint: command, User: user, Env: ['PATH=/usr/local/bin:/usr/bin:/bin'] },
    });
    const mediaType = `${OCI}.manifest.v1+json`;
    const manifest = addJson(blobs, mediaType, { schemaVersion: 2, mediaType, config, layers: descriptors });
    const annotations = {
      'io.containerd.image.name': name,
      'org.opencontainers.image.ref.name': tagOf(name),
    };
    const index = { schemaVersion: 2, manifests: [{ ...manifest, platform, annotations }] };
    writeFileSync(join(folder, 'index.json'), JSON.stringify(index));
    writeFileSync(join(folder, 'oci-layout'), '{"imageLayoutVersion":"1.0.0"}');
    execFileSync('tar', [...REPRODUCIBLE, '-C', folder, '-cf', file, 'oci-layout', 'index.json', 'blobs']);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function addLayer(blobs: string, directory: string): Promise<Descriptor> {
  const file = join(blobs, 'new');
  execFileSync('tar', [...REPRODUCIBLE, '-C', directory, '-cf', file, '.']);
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(file)) hash.update(chunk as Buffer);
  const hex = hash.digest('hex');
  renameSync(file, join(blobs, hex));
  const { size } = statSync(join(blobs, hex));
  return { mediaType: `${OCI}.layer.v1.tar`, digest: `sha256:${hex}`, size };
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
