import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { listenOnUnixSocket } from '../../../../sidecar/front-ends/grpc/unix-socket.ts';
import { createFolder } from '../../../folder.ts';

function pathOf(name: string): string {
  const folder = createFolder();
  onTestFinished(() => folder.remove());
  return folder.pathOf(name);
}

async function listen(path: string): Promise<ReturnType<typeof createServer>> {
  const server = createServer();
  onTestFinished(() => {
    server.close();
  });
  await listenOnUnixSocket(server, path);
  return server;
}

describe('a Unix socket', () => {
  it('is accessible only to its owner and is removed when the server stops', async () => {
    const path = pathOf('s');
    const before = process.umask();
    const server = await listen(path);
    expect((statSync(path).mode & 0o777).toString(8)).toBe('600');
    expect(process.umask()).toBe(before);
    server.close();
    await once(server, 'close');
    expect(existsSync(path)).toBe(false);
  });

  it('is replaced if a dead process left it behind', async () => {
    const path = pathOf('s');
    // Simulate a killed process, which leaves a socket file without a listener.
    const script = `require('node:net').createServer().listen(${JSON.stringify(path)}, () => process.kill(process.pid, 'SIGKILL'))`;
    const { spawn } = await import('node:child_process');
    await once(spawn(process.execPath, ['-e', script]), 'exit');
    expect(existsSync(path)).toBe(true);
    expect((await listen(path)).listening).toBe(true);
  });

  it.each([
    {
      what: 'a socket that is in use',
      path: 'answered',
      problem: /another process is listening on .*--grpc-socket/,
    },
    { what: 'a regular file', path: 'file', problem: /is not a socket: choose another path/ },
    {
      what: 'a path that is too long',
      path: 'p'.repeat(110),
      problem: /bytes long, but the system maximum is 103: .*--grpc-socket/,
    },
    {
      what: 'a missing folder',
      path: 'no/s',
      problem: /cannot listen on .* \((ENOENT|EACCES)\)/,
    },
  ])('fails to bind with a hint, leaving the path untouched: $what', async ({ path: name, problem }) => {
    const path = pathOf(name);
    const other = name === 'answered' ? await listen(path) : undefined;
    if (name === 'file') writeFileSync(path, 'precious');
    await expect(listenOnUnixSocket(createServer(), path)).rejects.toThrow(problem);
    if (name === 'file') expect(readFileSync(path, 'utf8')).toBe('precious');
    if (other === undefined) return;
    other.on('connection', (socket) => socket.on('error', () => undefined).end('still here'));
    expect(await text(connect(path))).toBe('still here');
  });
});
