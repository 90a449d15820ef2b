// The commands of the manual that bring the images to a registry, with a real registry on loopback.

import { execFile, spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { INSTALL } from '../../cli/doctor/components.ts';
import { scriptOf } from '../../e2e/manual.ts';
import { APP_START } from '../../scripts/image/app-layer.ts';
import { writeImage } from '../../scripts/image/oci-image.ts';
import { createFolder } from '../folder.ts';
import { findPrograms } from '../kube/api-server.ts';
import { freePorts } from '../operator/store/etcd.ts';
import { find, render } from './chart.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** Resolves to its HOST:PORT, and to a shell in the checkout in which skopeo takes it without TLS. */
async function startRegistry() {
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  const folder = createFolder();
  mkdirSync(folder.pathOf('.config/containers'), { recursive: true });
  folder.write(
    '.config/containers/registries.conf',
    `[[registry]]\nlocation = "${address}"\ninsecure = true`,
  );
  const storage = { filesystem: { rootdirectory: folder.pathOf('data') } };
  folder.write('registry.yaml', JSON.stringify({ version: '0.1', http: { addr: address }, storage }));
  const registry = spawn('docker-registry', ['serve', folder.pathOf('registry.yaml')], { stdio: 'ignore' });
  onTestFinished(() => {
    registry.kill('SIGKILL');
    folder.remove();
  });
  await expect
    .poll(async () => (await fetch(`http://${address}/v2/`)).status, { timeout: 120_000 })
    .toBe(200);
  const PATH = `${findPrograms()}:${process.env.PATH}`;
  const env = { PATH, HOME: folder.path };
  const shell = async (script: string): Promise<string> =>
    (await promisify(execFile)('sh', ['-ec', script], { cwd: ROOT, env })).stdout;
  return { address, folder, shell };
}

it('the doctor and the manual install with the same command', () => {
  expect(scriptOf('docs/kubernetes/install.md#the-chart').replace(/ *\\\n */g, ' ')).toContain(INSTALL);
});

it('the manual pushes the images that its installation pulls', { timeout: 600_000 }, async () => {
  const { address, folder, shell } = await startRegistry();
  // In place of the etcd project's image, which has tags such as v3.6.0.
  const { etcd } = parse(await shell('helm show values helm/flyball')) as {
    etcd: { image: { tag: string } };
  };
  const source = `${address}/published/etcd:${etcd.image.tag.replace(/^v?/, 'v')}`;
  mkdirSync(folder.pathOf('layer'));
  await writeImage(
    { name: source, layers: [folder.pathOf('layer')], command: ['etcd'], user: '0:0' },
    folder.pathOf('etcd.tar'),
  );
  await shell(`skopeo copy oci-archive:${folder.pathOf('etcd.tar')} docker://${source}`);

  const places = { REGISTRY: `${address}/mine`, ETCD_SOURCE: `${address}/published/etcd` };
  await shell(
    scriptOf('docs/kubernetes/install.md#the-images', {
      'make ': 'make -o node_modules/.installed ',
      ...places,
    }),
  );

  const chart = render(/--set (\S+)/.exec(INSTALL)?.[1]?.replaceAll('REGISTRY', places.REGISTRY) ?? '');
  const startOf = async (kind: string, name: string): Promise<unknown> => {
    const { image } = find(chart, kind, name).spec.template.spec.containers[0];
    expect(image).toContain(places.REGISTRY);
    return JSON.parse(await shell(`skopeo inspect --config docker://${image}`)).config.Entrypoint;
  };
  expect(await startOf('Deployment', 'limits')).toEqual(APP_START.command);
  expect(await startOf('StatefulSet', 'limits-etcd')).toEqual(['etcd']);
});
