// Loaded by NODE_OPTIONS into the Node processes of a governed command. A connection to a captured address goes to the
// sidecar, and only such a connection trusts the sidecar's CA. Other hosts are only reported. It must run on Node 12, and
// must never throw.
// biome-ignore-all lint/style/useNodejsImportProtocol: Node 12 has no such prefix.

const { readFileSync, statSync, writeFileSync } = require('fs');
const net = require('net');
const { join } = require('path');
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
const { ca, port: sidecarPort, names, addresses, reports } = settings || {};

const OWN_MACHINE = ['localhost', '127.0.0.1', '::1'];

const [secureNames, captured] = [new Set(names), new Set(addresses)];
const redirected = new WeakSet();

/** Sockets whose requests the sidecar does not see. Mock sockets, such as nock's, never connect and are excluded. */
const uncaptured = new WeakSet();

const reported = new Set();
const MAX_REPORTED = 1000;

/** A report must fit in a file name. */
const MAX_PATH_LENGTH = 100;

/** Reports a host or request to `flyball run`. The format is described in cli/run/summary/hook-reports.ts. */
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

// tls.connect also calls this method. It still uses the original host name for SNI and for certificate verification.
const connect = net.Socket.prototype.connect;
function connectSocket(...args) {
  const [options, listener] = toOptions(args);
  if (!isCaptured(options)) {
    reportConnection(this, options);
    return connect.apply(this, args);
  }
  redirected.add(this);
  const atSidecar = { host: '127.0.0.1', port: sidecarPort, family: 4, localAddress: undefined };
  const isLocal = OWN_MACHINE.includes(options.host || 'localhost');
  return connect.call(this, { ...options, ...atSidecar, ...(isLocal && onlyIfUp(options)) }, listener);
}

/** Programs connect to a local port to check whether its server is running, so probe the real server first. */
function onlyIfUp({ host, port }) {
  const lookup = (_name, _options, done) => {
    const probe = connect.call(new net.Socket(), { host, port }, () => {
      probe.destroy();
      done(null, '127.0.0.1', 4);
    });
    probe.once('error', done);
  };
  return { host: 'localhost', lookup };
}

/**
 * Whether the sidecar terminates this TLS connection. If `options.socket` is set, it is either a tunnel or a socket
 * that is about to connect.
 */
function endsAtSidecar(options) {
  const { socket, servername, host } = options;
  if (!socket) return isCaptured(options) && isIn(secureNames, host || 'localhost');
  const isOurs =
    redirected.has(socket) || (socket.remotePort === sidecarPort && socket.remoteAddress === '127.0.0.1');
  return isOurs && isIn(secureNames, servername || host);
}

const connectTls = tls.connect;
function connectSecurely(...args) {
  const [options, listener] = toOptions(args);
  if (!endsAtSidecar(options)) {
    const socket = connectTls.apply(this, args);
    if (options.socket) uncaptured.add(socket);
    return socket;
  }
  const mayBeGrpc = options.socket && /^(?:grpc-exp,)?h2$/.test(String(options.ALPNProtocols));
  if (!mayBeGrpc) return connectTls.call(this, { ...options, ca, secureContext: undefined }, listener);
  // The sidecar does not intercept gRPC tunnels, so the host's own certificate must be trusted too. The CA is therefore
  // added to the client's secure context, which affects all of its connections. That is safe because the CA is
  // constrained to the captured names.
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

/**
 * Unsets the sidecar's proxy in test runners, because mocks such as nock miss requests that axios sends to a proxy. The
 * process is still captured by this hook.
 */
function hideProxyFromTests() {
  const isTestRunner =
    process.env.NODE_TEST_CONTEXT ||
    /(?:^|[/\\])(?:jest|vitest|_?mocha|ava)(?:\.[cm]?js)?$/.test(process.argv[1] || '');
  for (const name of isTestRunner ? ['HTTPS_PROXY', 'https_proxy'] : []) {
    if (process.env[name] === `http://127.0.0.1:${sidecarPort}`) delete process.env[name];
  }
}

restoreEnvFileOptions();
if (settings) {
  if (settings.isProxyOptional) hideProxyFromTests();
  if (reports) watchRequests();
  net.Socket.prototype.connect = connectSocket;
  tls.connect = connectSecurely;
  require('module').syncBuiltinESMExports();
}
