// Bundles the program for Node: dist/bundle/main.js, and the files that it loads on demand. The reasons for this form
// are in design/adr/0053-memory-and-start.md.

import { join } from 'node:path';
import type { BuildOptions, ChunkingContext, CodeSplittingGroup, Plugin, PreRenderedChunk } from 'rolldown';
import { WRAPPER } from '../../cli/launcher/bundle-loader.ts';
import { ETCD_CONTRACTS } from './etcd-contracts.ts';
import { LATE_MODULES, ON_FIRST_USE } from './on-first-use.ts';
import { PLAIN_EXPORTS } from './plain-exports.ts';
import { LAZY_PRICES } from './price-data.ts';
import { sourceLinesFiles } from './source-lines-files.ts';

const ROOT = join(import.meta.dirname, '../..');

/** The entry point for all commands, relative to the root of a checkout, package or image. */
export const MAIN = 'dist/bundle/main.js';

const ENTRIES = {
  main: join(ROOT, 'cli/main.ts'),
  'policy-process': join(ROOT, 'cli/policy-process/main.ts'),
  'certificate-process': join(ROOT, 'sidecar/front-ends/capture/certificate-process.ts'),
};

/** Returns the rolldown build options for the program bundle, which replaces `folder`. */
export function programBundle(folder: string): BuildOptions {
  return {
    cwd: ROOT,
    input: { ...ENTRIES, ...LATE_MODULES },
    preserveEntrySignatures: 'allow-extension',
    platform: 'node',
    plugins: [ETCD_CONTRACTS, LAZY_PRICES, ON_FIRST_USE, PLAIN_EXPORTS, sourceLinesFiles(ROOT)],
    experimental: { attachDebugInfo: 'none' },
    output: {
      dir: folder,
      cleanDir: true,
      entryFileNames: '[name].cjs',
      chunkFileNames: fileNameOf,
      format: 'cjs',
      strict: true,
      exports: 'named',
      // V8 would add a shortened name to the frames of a stack: `runProgram [as n]`.
      minifyInternalExports: false,
      sourcemap: 'hidden',
      sourcemapExcludeSources: true,
      postBanner: WRAPPER.start,
      postFooter: WRAPPER.end,
      dynamicImportInCjs: false,
      codeSplitting: { groups: [sidecarFiles()] },
      // V8 keeps the source in memory, at two bytes a character if any character is outside Latin-1. Names and line
      // breaks are kept for stack traces.
      comments: false,
      minify: { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
    },
  };
}

/** A plugin for CommonJS output, which avoids the time and memory cost of Node's ES module loader. */
const COMMON_JS: Plugin = {
  name: 'common-js',
  generateBundle() {
    this.emitFile({ type: 'asset', fileName: 'package.json', source: '{ "type": "commonjs" }\n' });
  },
};

/** Returns the rolldown build options for the files that Node is started with. Build them after the program bundle. */
export function launcherBundles(folder: string): BuildOptions[] {
  return Object.keys(ENTRIES).map((name) => ({
    input: { [name]: join(ROOT, 'cli/launcher/main.ts') },
    platform: 'node',
    plugins: [COMMON_JS],
    output: { dir: folder, format: 'cjs', strict: true },
  }));
}

/**
 * Groups a sidecar's code into three files, because each file adds load time: code common to all commands, code shared
 * with the policy parser, and the rest.
 */
function sidecarFiles(): CodeSplittingGroup {
  let names: ReadonlyMap<string, string> | undefined;
  const nameAll = (context: ChunkingContext): ReadonlyMap<string, string> => {
    const ofMain = loadedWith([ENTRIES.main], context);
    const ofParser = loadedWith([ENTRIES['policy-process']], context);
    const ofSidecar = loadedWith([join(ROOT, 'cli/run/run.ts'), join(ROOT, 'cli/serve/serve.ts')], context);
    const named = (ids: Iterable<string>, name: string) => [...ids].map((id) => [id, name] as const);
    const all = new Map([
      ...named(ofSidecar, 'sidecar'),
      ...named(
        [...ofSidecar].filter((id) => ofParser.has(id)),
        'policy',
      ),
      ...named(ofMain, 'command'),
    ]);
    all.delete(ENTRIES.main);
    return all;
  };
  return {
    debugName: 'sidecar',
    includeDependenciesRecursively: false,
    name: (id, context) => {
      names ??= nameAll(context);
      return names.get(id);
    },
  };
}

/** Returns these modules and their transitive static imports. */
function loadedWith(first: readonly string[], context: ChunkingContext): ReadonlySet<string> {
  const ids = new Set(first);
  for (const id of ids)
    for (const imported of context.getModuleInfo(id)?.importedIds ?? []) ids.add(imported);
  return ids;
}

/**
 * Returns a chunk's file name. docs/reference/third-party-licenses.md refers to the Kubernetes client's file by name.
 */
function fileNameOf({ moduleIds }: PreRenderedChunk): string {
  const isLibrary = moduleIds.some((id) => id.endsWith('/kubernetes-library.ts'));
  return isLibrary ? 'kubernetes-library.cjs' : '[name].cjs';
}
