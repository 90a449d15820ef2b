// A program that sends requests to local ports under a given account. It reads them as JSON from standard input, and
// prints the responses. It imports nothing of the repository, which that account may be unable to read.

import { Agent, request } from 'node:http';
import { type ClientHttp2Session, connect } from 'node:http2';
import { json, text } from 'node:stream/consumers';

export type Probe = {
  readonly port: number;
  readonly protocol: 'http/1.1' | 'h2';
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
};

/** The status is 0 if the server closed the connection, or does not speak the protocol. */
export type Probed = Probe & { readonly status: number; readonly reason: string; readonly text: string };

type Reply = Omit<Probed, keyof Probe>;

const CLOSED: Reply = { status: 0, reason: '', text: '' };
const PARALLEL = 16;

const agent = new Agent({ keepAlive: true });
const sessions = new Map<number, ClientHttp2Session>();

function overHttp1({ port, method, path, headers, body }: Probe): Promise<Reply> {
  return new Promise((resolve) => {
    request({ host: '127.0.0.1', port, method, path, headers, agent }, async (response) => {
      const reason = String(response.headers['flyball-reason'] ?? '');
      // A reservation's response stays open.
      const said = response.statusCode === 201 ? '' : await text(response).catch(() => '');
      if (!response.complete) response.destroy();
      resolve({ status: response.statusCode ?? 0, reason, text: said });
    })
      .on('connect', ({ statusCode = 0 }, socket) => {
        socket.destroy();
        resolve({ ...CLOSED, status: statusCode });
      })
      .on('error', () => resolve(CLOSED))
      .end(body);
  });
}

function overHttp2({ port, method, path, headers, body }: Probe): Promise<Reply> {
  const session = sessions.getOrInsertComputed(port, () =>
    connect(`http://127.0.0.1:${port}`).on('error', () => undefined),
  );
  if (session.closed || session.destroyed) return Promise.resolve(CLOSED);
  return new Promise((resolve) => {
    const stream = session.request({ ':method': method, ':path': path, ...headers }, { endStream: !body });
    let reply = CLOSED;
    stream
      .on('response', (head) => {
        const reason =
          head['flyball-reason'] ?? (head['grpc-status'] ? `grpc-status ${head['grpc-status']}` : '');
        reply = { status: head[':status'] ?? 0, reason: String(reason), text: '' };
        // So does that of gRPC's Watch.
        if (reply.status === 201 || head['content-type']?.includes('grpc')) stream.close();
      })
      .on('data', (piece) => {
        reply = { ...reply, text: reply.text + piece };
      })
      .on('error', () => undefined)
      .on('close', () => resolve(reply));
    if (body) stream.end(body);
  });
}

const { uid, probes } = (await json(process.stdin)) as { uid: number; probes: Probe[] };
process.setgid?.(uid);
process.setuid?.(uid);
const queue = probes.values();
const results: Probed[] = [];
const work = async (): Promise<void> => {
  for (const probe of queue)
    results.push({ ...probe, ...(await (probe.protocol === 'h2' ? overHttp2 : overHttp1)(probe)) });
};
await Promise.all(Array.from({ length: PARALLEL }, work));
for (const session of sessions.values()) session.destroy();
agent.destroy();
process.stdout.write(JSON.stringify(results));
