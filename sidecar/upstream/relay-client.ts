// The only way out of a fenced pod: tunnels through the namespace's relay, opened with a token that the agent lacks.
//
// An agent that pauses between turns needs a new tunnel for each of them. So opening one must be cheap: see `make bench-fence`.

import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import type { SecureContext } from 'node:tls';
import { type FenceRelay, type HostAndPort, hostAndPortOf } from '../../lib/runtime/outbound/egress.ts';
import { whileOpening } from '../../lib/runtime/outbound/tunnel.ts';
import { writeHostPort } from '../../lib/runtime/setting-parsers.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import { NO_BYTES } from '../transport/http1/body-piece.ts';
import { fieldValue } from '../transport/http1/fields.ts';
import { type FramedResponseHead, parseResponseHead } from '../transport/http1/head.ts';
import { HeadReader, type HeadResult } from '../transport/http1/head-reader.ts';
import { TransferError } from '../transport/http1/transfer-error.ts';
import { ERROR_HEADER, RELAY_STATUS } from './relay-protocol.ts';
import { UnsentError } from './upstream-error.ts';

/** Models may think for minutes, and the network drops connections that have no traffic. */
const PROBE_AFTER_MS = 60_000;

const MAX_HEAD_BYTES = 1_024;

/** The cheapest choices in TLS 1.3. The tunnel protects only the token, because calls have TLS of their own. */
const ALGORITHMS = { ecdhCurve: 'X25519', ciphers: 'TLS_AES_128_GCM_SHA256' };

const BAD_TOKEN =
  "The fence's relay rejected the sidecar's token: see the log of the Deployment flyball-relay.";

/** Returns the relay of a fenced pod, or undefined elsewhere. */
export function findRelay({
  relay,
  relayFiles,
  namespace,
}: Pick<SidecarSettings, 'relay' | 'relayFiles' | 'namespace'>): FenceRelay | undefined {
  return relay && new RelayClient(hostAndPortOf(relay), relayFiles, namespace);
}

class RelayClient implements FenceRelay {
  readonly #address: HostAndPort;
  readonly #folder: string;
  readonly #namespace: string;
  /** The TLS state for the current CAs. */
  #trust: { readonly ca: string; readonly secureContext: SecureContext; session?: Buffer } | undefined;

  constructor(address: HostAndPort, folder: string, namespace: string) {
    this.#address = address;
    this.#folder = folder;
    this.#namespace = namespace;
  }

  async open(destination: HostAndPort, signal: AbortSignal): Promise<Socket> {
    const { socket, head } = await this.#request(destination, signal).catch(
      (error: NodeJS.ErrnoException) => {
        if (error instanceof UnsentError) throw error;
        throw new UnsentError(
          `The sidecar cannot reach the fence's relay (${error.code ?? error.name}): check the Deployment flyball-relay in this namespace.`,
        );
      },
    );
    if (head.status === 200) return socket;
    socket.destroy();
    if (head.status === RELAY_STATUS.badToken) throw new UnsentError(BAD_TOKEN);
    if (head.status === RELAY_STATUS.closedAddress)
      throw new UnsentError(
        `The relay does not connect to internal hosts or IP addresses: ask an administrator to add ${destination.host} to the chart value fences.${this.#namespace}.hosts.`,
      );
    throw Object.assign(new Error('the relay failed to connect'), {
      code: fieldValue(head.fields, ERROR_HEADER),
    });
  }

  async #request(destination: HostAndPort, signal: AbortSignal) {
    signal.throwIfAborted();
    const token = this.#read('token').trim();
    const socket = this.#connect();
    const target = writeHostPort(destination);
    // An agent that runs as root can edit the pod's /etc/hosts, so only a verified relay may see the token.
    socket.once('secureConnect', () =>
      socket.write(
        `CONNECT ${target} HTTP/1.1\r\nhost: ${target}\r\nproxy-authorization: Bearer ${token}\r\n\r\n`,
      ),
    );
    return { socket, head: await whileOpening(socket, signal, readHead(socket)) };
  }

  #connect(): Socket {
    const tls = process.getBuiltinModule('node:tls');
    const ca = this.#read('ca.crt');
    if (this.#trust?.ca !== ca)
      this.#trust = { ca, secureContext: tls.createSecureContext({ ca, ...ALGORITHMS }) };
    const trust = this.#trust;
    return tls
      .connect({ ...this.#address, secureContext: trust.secureContext, session: trust.session })
      .on('session', (session) => {
        trust.session = session;
      })
      .setNoDelay(true)
      .setKeepAlive(true, PROBE_AFTER_MS);
  }

  /** Kubelet replaces these files while the pod runs. It keeps them in memory, so reading does not block. */
  #read(name: 'token' | 'ca.crt'): string {
    try {
      return readFileSync(join(this.#folder, name), 'utf8');
    } catch {
      throw new UnsentError(
        `The sidecar cannot read ${name} in its volume flyball-relay. Kubelet may need a minute to deliver it; otherwise run kubectl flyball doctor.`,
      );
    }
  }
}

/** Reads the head of the relay's response, and leaves the bytes after it unread. */
async function readHead(socket: Socket): Promise<FramedResponseHead> {
  const reader = new HeadReader(MAX_HEAD_BYTES, 'HTTP/1.');
  const read = await new Promise<HeadResult>((resolve, reject) => {
    const take = (): void => {
      const result = reader.read(socket.read() ?? NO_BYTES);
      if (result.kind === 'incomplete') return;
      socket.off('readable', take);
      if (result.kind === 'complete') socket.unshift(result.rest);
      resolve(result);
    };
    socket.on('readable', take).once('close', () => reject(new TransferError('CONNECTION_CLOSED')));
  });
  const head = read.kind === 'complete' ? parseResponseHead(read.text, 'CONNECT') : undefined;
  if (head === undefined) throw new TransferError('MALFORMED_RESPONSE');
  return head;
}
