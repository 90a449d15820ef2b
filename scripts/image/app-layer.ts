// Flyball itself as one file: what is never asked for is not in it, and nothing is looked up in folders at the start.

import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { build, rolldown } from 'rolldown';
import { pageBundle } from '../page-bundle.config.ts';
import type { Image } from './oci-image.ts';

const ROOT = new URL('../../', import.meta.url).pathname;
const MAIN = 'dist/cli/main.js';
const COMPILED = 'compiled';

/** Where the code that Node has compiled lies. It is found again when the folder is moved. */
const compiledIn = (app: string) =>
  ({ NODE_COMPILE_CACHE: join(app, COMPILED), NODE_COMPILE_CACHE_PORTABLE: '1' }) as const;

/** How an image with this layer, above that of Node, starts. */
export const APP_START: Pick<Image, 'command' | 'user' | 'env'> = {
  // A small young generation keeps the process small under load: docs/adr/0022-an-http-path-of-our-own.md.
  command: ['/usr/local/bin/node', '--max-semi-space-size=8', `/app/${MAIN}`],
  user: '65532:65532',
  env: Object.entries(compiledIn('/app')).map(([name, value]) => `${name}=${value}`),
};

/** Makes it in a directory. */
export async function createAppLayer(directory: string): Promise<void> {
  const app = join(directory, 'app');
  const bundle = await rolldown({ input: join(ROOT, 'cli/main.ts'), platform: 'node' });
  await bundle.write({
    ...{ file: join(app, MAIN), format: 'esm', codeSplitting: false },
    // Names stay, for stacks in logs.
    minify: { compress: true, mangle: false },
    banner: 'const __dirname = import.meta.dirname;',
  });
  await bundle.close();
  await build(pageBundle(app));
  // The client of etcd reads its contracts from beside its folder when it starts.
  cpSync(join(ROOT, 'node_modules/etcd3/proto'), join(app, 'dist/proto'), { recursive: true });
  cpSync(join(ROOT, 'package.json'), join(app, 'package.json'));
  compile(app);
}

/** Half of the time until a sidecar answers would be that of compiling it. */
function compile(app: string): void {
  execFileSync(process.execPath, [join(app, MAIN), '--version'], { env: compiledIn(app) });
  // Node writes it for its own user alone.
  for (const file of readdirSync(join(app, COMPILED), { recursive: true, encoding: 'utf8' }))
    chmodSync(join(app, COMPILED, file), 0o755);
}
