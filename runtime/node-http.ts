// What a sidecar needs of node:http. An `import` of it reads every export, and `WebSocket` loads Node's own undici, which takes memory.

export const { createServer, METHODS, STATUS_CODES } = process.getBuiltinModule('node:http');
