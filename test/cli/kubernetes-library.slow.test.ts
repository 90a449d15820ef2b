// @kubernetes/client-node takes as much memory as a whole sidecar: only an operator or the chart's hub loads it.

import { readFileSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build } from 'rolldown';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createAppLayer } from '../../scripts/image/app-layer.ts';
import { createFolder } from '../folder.ts';
import { flyball } from './flyball.ts';

const MAIN = fileURLToPath(new URL('../../cli/main.ts', import.meta.url));

/**
 * Whether any code reachable from a command imports the library, statically or dynamically. Ignores files matching
 * `leftOut`.
 */
async function isImported(leftOut: readonly RegExp[]): Promise<boolean> {
  const packages = /^[^./]/;
  const { output } = await build({
    input: MAIN,
    platform: 'node',
    external: [packages, ...leftOut],
    write: false,
  });
  return output.some((file) => file.type === 'chunk' && /["']@kubernetes\/client-node/.test(file.code));
}

describe('the Kubernetes client library', () => {
  it('is imported only when an operator starts, or by a hub that stores its certificates in a Secret', async () => {
    expect(await isImported([])).toBe(true);
    expect(await isImported([/\/start-operator\.ts$/, /\/api-connection\.ts$/])).toBe(false);
  });

  it('is a separate file in the image that only the operator loads', async () => {
    const folder = createFolder({ kubeconfig: 'contexts: [{name: listed, context: {cluster: none}}]' });
    onTestFinished(() => folder.remove());
    await createAppLayer(folder.path);
    const [main = '', library = ''] = ['main.js', 'kubernetes-library.cjs'].map((file) =>
      folder.pathOf(`app/dist/bundle/${file}`),
    );
    const holdsModels = (file: string): boolean => readFileSync(file, 'utf8').includes('V1PodSpec');
    expect([holdsModels(main), holdsModels(library)]).toEqual([false, true]);
    const run = (words: string) => flyball([main, ...words.split(' ')], { file: process.execPath });
    const where = '--etcd http://127.0.0.1:1 --sidecar-image flyball:1 --sidecar-control https://127.0.0.1:1';
    expect((await run(`operator ${where} --kubeconfig ${folder.pathOf('kubeconfig')}`)).err).toContain(
      'one of [listed]',
    );
    rmSync(library);
    // Printing the help loads all of a program's commands.
    for (const words of ['--help', 'kube --help'])
      expect(await run(words)).toMatchObject({ code: 0, err: '' });
  });
});
