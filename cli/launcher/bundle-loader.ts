// Loads the bundle's files using the V8 code cache created at build time. Node's own cache is not enough, because it
// contains only the code compiled before a file runs, which excludes the file's functions.

import { closeSync, fstatSync, openSync, readSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { Script } from 'node:vm';
import { pinBuild } from './build-id.ts';

/** Each file is a CommonJS module inside this wrapper. */
export const WRAPPER = { start: '(function (exports, require, module, __filename, __dirname) {', end: '})' };

/**
 * The code cache folder inside the bundle. It exists only for the Node version and architecture of the build. On any
 * other, the files are compiled from source.
 */
export const COMPILED_FOLDER = `compiled-${process.version}-${process.platform}-${process.arch}`;

const OTHER_BUILD = "Flyball's installed files have changed since this process started: restart the process";

type Module = { exports: unknown };

/**
 * Returns a `require` function for the bundle in `folder`. An id of the form `./NAME` loads a bundle file, and all
 * other ids are passed to Node. If COMPILED_FOLDER exists but has no cached code for a file, this process saves that
 * code at exit.
 *
 * @throws From the returned function, if the build has changed since the process started.
 */
export function createBundleLoader(folder: string): (id: string) => unknown {
  const nodeRequire = createRequire(`${folder}/`);
  const checkBuild = createBuildCheck(folder);
  const modules = new Map<string, Module>();
  const unsaved = new Map<string, Script>();
  process.once('exit', () => save(unsaved));
  const load = (id: string): unknown => {
    if (!id.startsWith('./')) return nodeRequire(id);
    const known = modules.get(id);
    if (known !== undefined) return known.exports;
    checkBuild();
    const module: Module = { exports: {} };
    const name = id.slice('./'.length);
    const run = compile(folder, name, unsaved).runInThisContext();
    // Register the module before it runs, because files may require each other.
    modules.set(id, module);
    run(module.exports, load, module, `${folder}/${name}`, folder);
    return module.exports;
  };
  return load;
}

function createBuildCheck(folder: string): () => void {
  const isSameBuild = pinBuild(folder);
  let isReported = false;
  return () => {
    if (isSameBuild()) return;
    // Print the message here, because logs omit error messages.
    if (!isReported) process.stderr.write(`flyball: ${OTHER_BUILD}\n`);
    isReported = true;
    throw new Error(OTHER_BUILD);
  };
}

function compile(folder: string, name: string, unsaved: Map<string, Script>): Script {
  const [filename, codeFile] = [`${folder}/${name}`, `${folder}/${COMPILED_FOLDER}/${name}.code`];
  // The build emits only ASCII.
  const source = withBytesOf(filename, (bytes) => bytes.toString('latin1'));
  try {
    return withBytesOf(codeFile, (cachedData) => new Script(source, { filename, cachedData }));
  } catch {
    const script = new Script(source, { filename });
    unsaved.set(codeFile, script);
    return script;
  }
}

/**
 * Calls `callback` with the file's bytes, and frees them when it returns. A resizable buffer is used because it returns its
 * pages to the OS, whereas malloc would retain them.
 */
function withBytesOf<T>(file: string, callback: (bytes: Buffer) => T): T {
  const descriptor = openSync(file, 'r');
  const { size } = fstatSync(descriptor);
  const memory = new ArrayBuffer(size, { maxByteLength: size });
  try {
    const bytes = Buffer.from(memory, 0, size);
    if (readSync(descriptor, bytes) !== size) throw new Error(`${file} changed while it was being read`);
    return callback(bytes);
  } finally {
    closeSync(descriptor);
    memory.resize(0);
  }
}

function save(unsaved: ReadonlyMap<string, Script>): void {
  try {
    for (const [file, script] of unsaved) writeFileSync(file, script.createCachedData());
  } catch {
    // Ignore errors: the cache folder exists only if the build has created it.
  }
}
