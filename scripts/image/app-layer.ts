// Flyball itself as one file: what is never asked for is not in it, and nothing is looked up in folders at the start. The client of
// Kubernetes is a second file, which only an operator reads.

import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { build, type Plugin } from 'rolldown';
import { pageBundle } from '../page-bundle.config.ts';
import type { Image } from './oci-image.ts';

const ROOT = new URL('../../', import.meta.url).pathname;
const MAIN = 'dist/cli/main.js';
const LIBRARY_SOURCE = join(ROOT, 'operator/kube/api/kubernetes-library.ts');
/** Beside MAIN. */
const LIBRARY = './kubernetes-library.cjs';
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

/** An `import` of another file would move to the top of the bundle, and every command would run it. A `require` stays in its place. */
const REQUIRE_LIBRARY: Plugin = {
  name: 'require-library',
  resolveId: (source) => {
    if (source === LIBRARY) return { id: LIBRARY, external: 'absolute' };
    return source.endsWith('/kubernetes-library.ts') ? '\0library.cjs' : null;
  },
  load: (id) => (id === '\0library.cjs' ? `module.exports = require('${LIBRARY}');` : null),
};

/** Makes it in a directory. */
export async function createAppLayer(directory: string): Promise<void> {
  const app = join(directory, 'app');
  // Names stay, for stacks in logs.
  const minify = { compress: true, mangle: false };
  await build({
    ...{ input: join(ROOT, 'cli/main.ts'), platform: 'node', plugins: [REQUIRE_LIBRARY] },
    output: {
      ...{ file: join(app, MAIN), format: 'esm', codeSplitting: false, minify },
      banner: 'const __dirname = import.meta.dirname;',
    },
  });
  await build({
    ...{ input: LIBRARY_SOURCE, platform: 'node' },
    output: { file: join(app, dirname(MAIN), LIBRARY), format: 'cjs', codeSplitting: false, minify },
  });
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
