// Loaded by NODE_OPTIONS into the Node processes of a governed command. A connection to a captured address goes to the
// sidecar, and only such a connection trusts the sidecar's CA. Other hosts are only reported. It must run on Node 12, and
// must never throw.
// biome-ignore-all lint/style/useNodejsImportProtocol: Node 12 has no such prefix.

const { readFileSync, statSync, writeFileSync } = require('fs');
const net = require('net');
const { delimiter, join } = require('path');
const tls = require('tls');
const util = require('util');

/** Returns the settings, or undefined once the run has ended. lib/agent-env/capture-variables.ts defines their path. */
function readSettings() {
  const options = [process.env.NODE_OPTIONS, process._preload_modules].join(' ');
  const encoded = /flyball-capture-([\da-f]+)[/\\]\.\./.exec(options);
  try {
    const folder = encoded ? Buffer.from(encoded[1], 'hex').toString() : __dirname;
    return JSON.parse(readFileSync(join(folder, 'capture.json'), 'utf8'));
  } catch {
    return undefined;
  }
}

const settings = readSettings();
const { ca, port: sidecarPort, names, addresses, tools = [], reports, children } = settings || {};

const OWN_MACHINE = ['localhost', '127.0.0.1', '::1'];

const [secureNames, captured] = [new Set(names), new Set(addresses)];

/** The listener to which each socket was redirected. */
const redirected = new WeakMap();

/** Sockets whose requests the sidecar does not see. Mock sockets, such as nock's, never connect and are excluded. */
const uncaptured = new WeakSet();

const reported = new Set();
const MAX_REPORTED = 1000;

/** A report must fit in a file name. */
const MAX_PATH_LENGTH = 100;

/** Reports a host or request to `flyball run`. The format is described in cli/run/observe/hook-reports.ts. */
function report(text) {
  if (reported.has(text)) return;
  if (reported.size >= MAX_REPORTED) reported.clear();
  reported.add(text);
  try {
    writeFileSync(join(reports.folder, text.replace(/[/\\]/g, '+')), '', { flag: 'wx' });
  } catch {
    // Another process has already written this report, the run has ended, or a sandbox forbids the write.
  }
}

function reportAddress(error, address) {
  if (!error) report(`address ${process.pid} ${address}`);
}

function reportConnection(socket, { host, port, path }) {
  if (!reports || path) return;
  uncaptured.add(socket);
  if (typeof host !== 'string' || OWN_MACHINE.includes(host)) return;
  report(`connect ${host} ${port}`);
  if (net.isIP(host)) reportAddress(null, host);
  // A socket may connect several times.
  else socket.off('lookup', reportAddress).on('lookup', reportAddress);
}

function reportPost(origin, target) {
  const [path] = String(target).split('?', 1);
  const [ending] = (path.startsWith('/') && path.match(reports.modelPath)) || [];
  if (ending) report(`post ${origin}${path.length > MAX_PATH_LENGTH ? `/_/v1${ending}` : path}`);
}

/** Reports the requests of `fetch`, undici and `http` that look like model calls. Only their URLs are read. */
function watchRequests() {
  const watch = (channel, toOrigin) =>
    require('diagnostics_channel').subscribe(channel, ({ request, socket = request.socket }) => {
      if (request.method === 'POST' && uncaptured.has(socket)) reportPost(toOrigin(request), request.path);
    });
  try {
    watch('undici:client:sendHeaders', ({ origin }) => String(origin).replace(/\/$/, ''));
    watch('http.client.request.start', (request) => `${request.protocol}//${request.getHeader('host')}`);
  } catch {
    // These channels require Node 16.17 or later.
  }
}

/** Whether the host is in the set. As in a certificate, `*` matches the first DNS label. */
function isIn(set, host, ending = '') {
  const name = String(host).toLowerCase().replace(/\.$/, '');
  return set.has(name + ending) || set.has(name.replace(/^[^.]+/, '*') + ending);
}

/**
 * Normalizes the arguments of `connect`. They are either ([port, [host]], [options], [listener]), or an array of the
 * options and the listener.
 */
function toOptions(given) {
  const args = Array.isArray(given[0]) ? given[0] : given;
  const options = args.find((arg) => typeof arg === 'object');
  const address =
    options === args[0] ? {} : { port: args[0], ...(typeof args[1] === 'string' && { host: args[1] }) };
  return [{ ...address, ...options }, args.find((arg) => typeof arg === 'function')];
}

function isCaptured({ host, port, path }) {
  return !path && isIn(captured, host || 'localhost', `:${port}`);
}

/** Returns the sidecar's listener for a captured address. Each tool server has its own. */
function findListener({ host, port }) {
  const tool = tools.find((each) => isIn(new Set(each.addresses), host || 'localhost', `:${port}`));
  return tool ? { ...tool, isTool: true } : { host: '127.0.0.1', port: sidecarPort, isSecure: true };
}

// tls.connect also calls this method. It still uses the original host name for SNI and for certificate verification.
const connect = net.Socket.prototype.connect;
function connectSocket(...args) {
  const [options, listener] = toOptions(args);
  if (!isCaptured(options)) {
    reportConnection(this, options);
    return connect.apply(this, args);
  }
  const target = findListener(options);
  redirected.set(this, target);
  const atSidecar = { host: target.host, port: target.port, family: 4, localAddress: undefined };
  const isLocal = OWN_MACHINE.includes(options.host || 'localhost');
  return connect.call(
    this,
    { ...options, ...atSidecar, ...(isLocal && onlyIfUp(options, target.host)) },
    listener,
  );
}

/** Programs connect to a local port to check whether its server is running, so probe the real server first. */
function onlyIfUp({ host, port }, address) {
  const lookup = (_name, _options, done) => {
    const probe = connect.call(new net.Socket(), { host, port }, () => {
      probe.destroy();
      done(null, address, 4);
    });
    probe.once('error', done);
  };
  return { host: 'localhost', lookup };
}

/**
 * Whether the sidecar terminates this TLS connection. If `options.socket` is set, it is a tunnel, a socket that is
 * about to connect, or a database connection that upgrades to TLS.
 */
function endsAtSidecar(options) {
  const { socket, servername, host } = options;
  if (!socket)
    return isCaptured(options) && findListener(options).isSecure && isIn(secureNames, host || 'localhost');
  const target = redirected.get(socket);
  const isOurs = target
    ? target.isSecure && !(target.isTool && socket.bytesWritten > 0)
    : socket.remotePort === sidecarPort && socket.remoteAddress === '127.0.0.1';
  return isOurs && isIn(secureNames, servername || host);
}

/** Whether the sidecar may relay this TLS connection after all: a tunnel with gRPC, or a protocol other than HTTP. */
function mayBeRelayed({ socket, ALPNProtocols }) {
  const offered = String(ALPNProtocols || '');
  return (socket && /^(?:grpc-exp,)?h2$/.test(offered)) || (offered !== '' && !/h2|http\//.test(offered));
}

const connectTls = tls.connect;
function connectSecurely(...args) {
  const [options, listener] = toOptions(args);
  if (!endsAtSidecar(options)) {
    const socket = connectTls.apply(this, args);
    if (options.socket) uncaptured.add(socket);
    return socket;
  }
  if (!mayBeRelayed(options))
    return connectTls.call(this, { ...options, ca, secureContext: undefined }, listener);
  // The host's own certificate must be trusted too. The CA is therefore added to the client's secure context, which
  // affects all of its connections. That is safe because the CA is constrained to the captured names.
  const secureContext = options.secureContext || tls.createSecureContext(options);
  secureContext.context.addCACert(ca);
  return connectTls.call(this, { ...options, secureContext }, listener);
}

/**
 * Returns the NODE_OPTIONS value from this process's `--env-file` files. If several files set it, the last one wins.
 */
function optionsInEnvFiles() {
  const files = process.execArgv.join('\0').match(/(?<=--env-file(?:-if-exists)?[=\0])[^\0]+/g) || [];
  return files.reduce((options, file) => {
    try {
      return (statSync(file).isFile() && util.parseEnv(readFileSync(file, 'utf8')).NODE_OPTIONS) || options;
    } catch {
      return options;
    }
  }, '');
}

/**
 * Node ignores NODE_OPTIONS in an env file if the variable is already set. If it was set only to load this hook,
 * re-execute Node so that the file's options apply.
 */
function restoreEnvFileOptions() {
  const own = process.env.NODE_OPTIONS || '';
  const lost = /^--require=(?:"[^"]*"|\S*)$/.test(own) && optionsInEnvFiles();
  if (!lost || !require('worker_threads').isMainThread) return;
  // An IPC channel to the parent would not survive exec.
  if (process.execve && !process.channel) {
    const words = [process.argv0, ...process.execArgv, ...process.argv.slice(1)];
    try {
      process.execve(process.execPath, words, { ...process.env, NODE_OPTIONS: `${own} ${lost}` });
    } catch {
      // Re-executing is not possible on Windows or under Node's permission model.
    }
  }
  process.stderr.write(
    'flyball: warning: NODE_OPTIONS in an --env-file is ignored: export it before flyball run\n',
  );
}

/** Unsets the variables that this process should not see, and returns those that its children get back. */
function hideVariables() {
  const isTestRunner =
    process.env.NODE_TEST_CONTEXT ||
    process.env.FLYBALL_TEST_RUNNER ||
    /(?:^|[/\\])(?:jest|vitest|_?mocha|ava)(?:\.[cm]?js)?$/.test(process.argv[1] || '');
  const inTests = isTestRunner && children.hiddenInTests;
  // A test runner's workers cannot be recognized by their names.
  const hidden = inTests ? { FLYBALL_TEST_RUNNER: '1' } : {};
  for (const [name, value] of Object.entries({ ...children.hiddenInNode, ...inTests })) {
    if (process.env[name] !== value) continue;
    delete process.env[name];
    if (!children.hooks[name]) hidden[name] = value;
  }
  return hidden;
}

/** Matches a command line that only starts the interpreter of a hook variable, directly or with `sh -c`. */
const INTERPRETERS = {
  NODE_OPTIONS: /^(?:[^\0]*\/)?node(?:js)?(?:\0|$)|^[^\0]*sh\0-c\0(?:\S*\/)?node [^;&|\n]*$/,
  PYTHONPATH: /^(?:[^\0]*\/)?python[\d.]*(?:\0|$)|^[^\0]*sh\0-c\0(?:\S*\/)?python[\d.]* [^;&|\n]*$/,
};

const SEPARATORS = { NODE_OPTIONS: ' ', PYTHONPATH: delimiter };

/** Returns the hook variables that a child has lost. An unset one is restored only for its interpreter. */
function lostHooks(env, line) {
  const lost = {};
  for (const [name, hook] of Object.entries(children.hooks)) {
    const own = String(env[name] || '');
    // Node would exit, because its permission model forbids reading the hook.
    if (
      own.includes(hook) ||
      (name === 'NODE_OPTIONS' && /--(?:experimental-)?permission\b/.test(line + own))
    )
      continue;
    if (own) lost[name] = hook + SEPARATORS[name] + own;
    else if (INTERPRETERS[name].test(line)) lost[name] = hook;
  }
  return lost;
}

/** Returns the variables to add to a child's environment. flyball_capture.py follows the same rules. */
function childVariables(env, words, hidden) {
  const isNestedRun = Object.entries(children.hooks).some(
    ([name, hook]) => /flyball-capture-/.test(env[name]) && !String(env[name]).includes(hook),
  );
  if (isNestedRun) return {};
  const added = lostHooks(env, words.join('\0'));
  if (env.SSL_CERT_FILE !== children.bundle) return added;
  if (children.hiddenInNode.NODE_OPTIONS && !env.NODE_OPTIONS && !added.NODE_OPTIONS)
    added.NODE_USE_ENV_PROXY = '1';
  const hasOwnProxy = Object.keys(env).some((name) => /^(?:https|all)_proxy$/i.test(name));
  return hasOwnProxy ? added : { ...added, ...hidden };
}

/** Every asynchronous way to start a process ends in `ChildProcess.spawn`. The synchronous ones share no such method. */
function hookChildren(hidden) {
  const processes = require('child_process');
  const { spawn } = processes.ChildProcess.prototype;
  processes.ChildProcess.prototype.spawn = function (options) {
    if (!Object(options).envPairs) return spawn.call(this, options);
    const env = Object.fromEntries(options.envPairs.map((pair) => pair.split(/(?<=.)=(.*)/s, 2)));
    const all = { ...env, ...childVariables(env, options.args || [], hidden) };
    return spawn.call(this, { ...options, envPairs: Object.entries(all).map((pair) => pair.join('=')) });
  };
  for (const name of ['spawnSync', 'execFileSync', 'execSync']) {
    processes[name] = new Proxy(processes[name], {
      apply: (start, self, args) => start.apply(self, withChildVariables(args, name === 'execSync', hidden)),
    });
  }
}

/** The arguments are (file, [args], [options]), or (command, [options]) for a shell. */
function withChildVariables(given, isShell, hidden) {
  const [file, second, third] = given;
  const [args, own] = Array.isArray(second) ? [second, third] : [[], second || third];
  const options = own || {};
  if (typeof options !== 'object') return given;
  const source = options.env || process.env;
  const words = isShell || options.shell ? ['sh', '-c', [file, ...args].join(' ')] : [file, ...args];
  const env = {};
  // Node also passes inherited properties.
  for (const name in source) env[name] = source[name];
  const changed = { ...options, env: { ...env, ...childVariables(env, words, hidden) } };
  return isShell ? [file, changed] : [file, args, changed];
}

restoreEnvFileOptions();
if (settings) {
  if (children) hookChildren(hideVariables());
  if (reports) watchRequests();
  net.Socket.prototype.connect = connectSocket;
  tls.connect = connectSecurely;
  require('module').syncBuiltinESMExports();
}

// Coverage tools skip a script whose URL is not a file.
//# sourceURL=flyball-capture
