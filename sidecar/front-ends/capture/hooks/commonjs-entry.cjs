// Any `--import` makes Node load its program as an ES module. That fails for an unknown extension, and skips compilers
// such as `--require ts-node/register`. If only the hook's own `--import` is the cause, this undoes it.

const { existsSync, readFileSync } = require('node:fs');
const Module = require('node:module');
const { dirname, extname, join, resolve } = require('node:path');

/** Whether the nearest package.json has the type `module`. */
function isInModulePackage(path) {
  const file = join(dirname(path), 'package.json');
  if (existsSync(file)) return JSON.parse(readFileSync(file, 'utf8')).type === 'module';
  return dirname(path) !== path && isInModulePackage(dirname(path));
}

/** The program, if Node would load it as CommonJS and that makes a difference. */
function findProgram() {
  const options = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ');
  const has = (names) => options.match(new RegExp(`(?:^| )(?:${names})(?![\\w-])`, 'g')) || [];
  if (
    has('--import').length !== 1 ||
    has('--(?:experimental-)?loader|--eval|--print|-p?e|-p|--test').length > 0
  )
    return undefined;
  const path = process.argv[1] && Module._findPath(resolve(process.argv[1]), null, true);
  if (!path || /^\.m[jt]s$/.test(extname(path)) || isInModulePackage(path)) return undefined;
  const known = process.features.typescript ? /^(?:\.c?[jt]s)?$/ : /^(?:\.c?js)?$/;
  return known.test(extname(path)) && has('--require|-r').length === 0 ? undefined : path;
}

/** A hook of the loader that gives it this URL in place of the program. Its text may be run on another thread. */
function replacing(url) {
  let isDone = false;
  return (specifier, context, next) => {
    if (isDone || context.parentURL || !specifier.startsWith('file:')) return next(specifier, context);
    isDone = true;
    queueMicrotask(() => hooks?.deregister());
    return { url, shortCircuit: true };
  };
}

const toUrl = (source) => `data:text/javascript,${encodeURIComponent(source)}`;

const program = findProgram();
const starter = toUrl(
  `import M from 'node:module';process.nextTick(M._load,${JSON.stringify(program)},null,true)`,
);
const hooks = program && Module.registerHooks?.({ resolve: replacing(starter) });
if (program && !hooks)
  Module.register(toUrl(`let hooks;export const resolve=(${replacing})(${JSON.stringify(starter)})`));
