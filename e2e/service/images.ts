// The images of docs/guides/service.md. The testbed cannot pull, so Python and Valkey come from this machine.

import { execFileSync } from 'node:child_process';
import { cpSync, globSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createExamplesLayer } from '../../scripts/image/examples-layer.ts';
import { createNodeLayer, NODE_PROGRAM } from '../../scripts/image/node-layer.ts';
import { writeImage } from '../../scripts/image/oci-image.ts';
import { LOCAL_REGISTRY, VERSION } from '../../scripts/release/version.ts';
import type { Cluster } from '../cluster/cluster.ts';

const ROOT = join(import.meta.dirname, '../..');
const PACKAGES = join(ROOT, '.cache/service');

/** Stands in for Valkey's official image. */
export const VALKEY_IMAGE = `${LOCAL_REGISTRY}/valkey:1`;

/** Copies the system's libraries that these programs load. */
function addLibraries(layer: string, programs: readonly string[]): void {
  const listed = execFileSync('ldd', programs, { encoding: 'utf8', maxBuffer: 2 ** 24 });
  for (const path of new Set(listed.match(/(?<=\s)\/(?:usr\/)?lib\S+(?= \()/g)))
    cpSync(path, join(layer, path), { dereference: true });
}

/** Has what the example's Dockerfile installs, and also the service with LangGraph. */
function createServiceLayer(layer: string): void {
  const python = realpathSync(join(PACKAGES, 'bin/python'));
  const [site = ''] = globSync('lib/python*/site-packages', { cwd: PACKAGES });
  const prefix = join(layer, 'usr/local');
  const filter = (path: string): boolean => !/\/(?:site-packages|test)$|\.a$/.test(path);
  cpSync(join(dirname(python), '../lib'), join(prefix, 'lib'), {
    recursive: true,
    verbatimSymlinks: true,
    filter,
  });
  cpSync(python, join(prefix, 'bin/python'));
  cpSync(join(PACKAGES, site), join(prefix, site), { recursive: true });
  for (const path of [
    'examples/service/service.py',
    'test/service/graph.py',
    'clients/python/flyball_client',
  ])
    cpSync(join(ROOT, path), join(prefix, site, path.split('/').at(-1) ?? ''), { recursive: true });
  addLibraries(layer, [python, ...globSync(join(prefix, '**/*.cpython-*.so'))]);
}

function createValkeyLayer(layer: string): void {
  for (const path of globSync('{bin/valkey-server,lib/lib{ssl,crypto}.so.*}', {
    cwd: join(PACKAGES, 'valkey'),
  }))
    cpSync(join(PACKAGES, 'valkey', path), join(layer, 'usr/local', path), { dereference: true });
  addLibraries(layer, [join(PACKAGES, 'valkey/bin/valkey-server')]);
}

export async function loadServiceImages(cluster: Cluster): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-service-'));
  const at = (name: string): string => join(folder, name);
  try {
    createNodeLayer(at('node'));
    await createExamplesLayer(at('examples'));
    createServiceLayer(at('service'));
    createValkeyLayer(at('valkey'));
    const uvicorn = ['python', '-m', 'uvicorn', 'service:app', '--host', '0.0.0.0', '--port', '8000'];
    for (const [name, layer, command] of [
      [`${LOCAL_REGISTRY}/flyball-examples:${VERSION}`, 'examples', [NODE_PROGRAM]],
      [`${LOCAL_REGISTRY}/support:1`, 'service', uvicorn],
      [VALKEY_IMAGE, 'valkey', []],
    ] as const) {
      await writeImage(
        { name, layers: [at('node'), at(layer)], user: '1000:1000', command },
        at('image.tar'),
      );
      await cluster.load(at('image.tar'));
    }
  } finally {
    rmSync(folder, { recursive: true });
  }
}
