// The ways to run Flyball for tool calls.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { HISTORY_FILE, openHistory } from '../../lib/history/sqlite-history.ts';
import { ROOT, temporaryFolder } from '../checkout.ts';
import { FLYBALL } from '../peers/flyball.ts';
import { cpuMicros, familyBytes, LOAD_CORE, SUBJECT_CORE } from '../pinned-process.ts';
import type { Post } from '../turn/conversation.ts';
import { overGrpc } from './connections.ts';
import { startSidecar, together } from './model-subjects.ts';
import type { Rig } from './rig.ts';
import { search } from './search-tool.ts';
import { type Subject, toSubject } from './subject.ts';

const POLICY = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench}
spec:
  restrictedTools: ["delete_*"]
  limits:
    - {name: calls, unit: ToolCalls, rates: [{limit: 100M, window: 1m}]}
`;

export function startForTools(rig: Rig, words: readonly string[] = []) {
  return startSidecar(rig, { policy: POLICY, words });
}

export async function startWithGrpc(rig: Rig): Promise<Subject> {
  const socket = join(temporaryFolder(), 'grpc');
  return {
    ...(await startForTools(rig, ['--grpc-socket', socket])),
    connect: () => overGrpc(`unix:${socket}`),
  };
}

/**
 * Starts a program that prints one line for each line that it reads, and exits at the end of its input. `toResponse`
 * turns that line into the response.
 */
function startOnStdio(
  command: readonly string[],
  env: NodeJS.ProcessEnv,
  toResponse: (line: string, request: Buffer) => string,
): Subject {
  const child = spawn('taskset', ['-c', `${SUBJECT_CORE}`, ...command], {
    env: { PATH: process.env.PATH, ...env },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const [{ pid = 0 }, exited] = [child, once(child, 'exit')];
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const post: Post = async (_url, _headers, body) => {
    child.stdin.write(`${body}\n`);
    const { done, value } = await lines.next();
    if (done) throw new Error(`${command.join(' ')} has exited`);
    return Buffer.from(toResponse(value, body));
  };
  const stop = async (): Promise<void> => {
    child.stdin.end();
    await exited;
  };
  return {
    ...toSubject([{ pid, cpuMicros: () => cpuMicros(pid), stop }], () => 'stdio:'),
    connect: () => ({ post, close: () => undefined }),
  };
}

/** `flyball mcp` with a sidecar of its own. The cost of the MCP server, its child, is left out. */
export function startMcpOnStdio(): Promise<Subject> {
  const HOME = temporaryFolder();
  const [policy, state, pidFile] = [join(HOME, 'policy.yaml'), join(HOME, 'state'), join(HOME, 'server.pid')];
  writeFileSync(policy, POLICY);
  const server = [
    'taskset',
    '-c',
    `${LOAD_CORE}`,
    process.execPath,
    join(import.meta.dirname, 'mcp-server.ts'),
    pidFile,
  ];
  const command = [
    FLYBALL,
    'mcp',
    '--policies',
    policy,
    '--state',
    state,
    '--name',
    'tools',
    '--',
    ...server,
  ];
  const relay = startOnStdio(command, { HOME }, (line) => line);
  const serverPid = (): number => Number(readFileSync(pidFile, 'utf8'));
  return Promise.resolve({
    ...relay,
    cpuMicros: () => relay.cpuMicros() - cpuMicros(serverPid()),
    peakBytes: () => relay.peakBytes() - familyBytes(serverPid(), 'VmHWM'),
    // It has no port for metrics, but it writes its usage history when it exits.
    count: async () => {
      await relay.stop();
      const history = openHistory(join(state, HISTORY_FILE));
      const [all] = await history
        .query({ fromMs: 0, toMs: Date.now(), by: [] })
        .finally(() => history.close());
      return all?.calls ?? 0;
    },
  });
}

const CLIENTS = {
  typescript: [process.execPath, join(import.meta.dirname, 'limited-tool.ts')],
  python: ['python3', '-B', join(import.meta.dirname, 'limited-tool.py')],
};

/** A program that wraps its tool in `limited()`, together with its sidecar. */
export async function startLimited(rig: Rig, client: keyof typeof CLIENTS): Promise<Subject> {
  const sidecar = await startForTools(rig);
  const env = { HOME: process.env.HOME, FLYBALL_URL: sidecar.url, PYTHONPATH: join(ROOT, 'clients/python') };
  return together(
    startOnStdio(CLIENTS[client], env, (_, request) => search(request.toString())),
    sidecar,
  );
}
