// Loaded by NODE_OPTIONS into the Node processes of a governed command. A connection to a captured address goes to the
// sidecar, and only such a connection trusts the sidecar's CA. It must run on Node 12.
// biome-ignore-all lint/style/useNodejsImportProtocol: Node 12 has no such prefix.

const Module = require('module');
const net = require('net');
const tls = require('tls');
const { ca, port: sidecarPort, names, addresses } = require('./capture.json');

const OWN_MACHINE = ['localhost', '127.0.0.1', '::1'];

const [secureNames, captured] = [new Set(names), new Set(addresses)];
const redirected = new WeakSet();

/** As in a certificate, `*` stands for the first label. */
function isIn(set, host, ending = '') {
  const name = String(host).toLowerCase().replace(/\.$/, '');
  return set.has(name + ending) || set.has(name.replace(/^[^.]+/, '*') + ending);
}

/** The arguments of `connect` in one form: ([port, [host]], [options], [listener]), or a list of the last two. */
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

// tls.connect calls this too, and keeps the name for SNI and for the check of the certificate.
const connect = net.Socket.prototype.connect;
net.Socket.prototype.connect = function (...args) {
  const [options, listener] = toOptions(args);
  if (!isCaptured(options)) return connect.apply(this, args);
  redirected.add(this);
  const atSidecar = { host: '127.0.0.1', port: sidecarPort, family: 4, localAddress: undefined };
  const isLocal = OWN_MACHINE.includes(options.host || 'localhost');
  return connect.call(this, { ...options, ...atSidecar, ...(isLocal && onlyIfUp(options)) }, listener);
};

/** Programs connect to a port of this machine to learn whether its server runs. So that server is tried first. */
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

/** A `socket` is a tunnel, or is about to connect. */
function endsAtSidecar(options) {
  const { socket, servername, host } = options;
  if (!socket) return isCaptured(options) && isIn(secureNames, host || 'localhost');
  const isOurs =
    redirected.has(socket) || (socket.remotePort === sidecarPort && socket.remoteAddress === '127.0.0.1');
  return isOurs && isIn(secureNames, servername || host);
}

const connectTls = tls.connect;
tls.connect = function (...args) {
  const [options, listener] = toOptions(args);
  if (!endsAtSidecar(options)) return connectTls.apply(this, args);
  return connectTls.call(this, { ...options, ca, secureContext: undefined }, listener);
};

Module.syncBuiltinESMExports();
if (Module.register || Module.registerHooks) require('./commonjs-entry.cjs');
