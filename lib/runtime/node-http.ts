// The parts of node:http that a sidecar needs. An `import` would read every export, including `WebSocket`, which loads
// Node's own undici and takes memory.

export const { createServer, METHODS, STATUS_CODES } = process.getBuiltinModule('node:http');
