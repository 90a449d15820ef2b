// Loaded by NODE_OPTIONS into the Node processes of a governed command. A connection to a captured address goes to the
// sidecar, and only such a connection trusts the sidecar's CA. It must run on Node 18.

const net = require('node:net');
const tls = require('node:tls');
const { ca, port: sidecarPort, names, addresses } = require('./capture.json');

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
  return connect.call(this, { ...options, ...atSidecar }, listener);
};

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

require('node:module').syncBuiltinESMExports();
