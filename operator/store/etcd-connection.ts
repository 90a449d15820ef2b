// A connection to one member of etcd. The package etcd3 has the words of etcd (messages and calls), and they are all that is used of
// it: its own way to connect refuses reads after failed writes, repeats what may have happened, knows no deadline, and its
// watcher loses events.

import { type CallOptions, type Client, credentials, Metadata, type ServiceError } from '@grpc/grpc-js';
import {
  ClusterClient,
  type ICallable,
  KVClient,
  LeaseClient,
  MaintenanceClient,
  type Services,
  WatchClient,
} from 'etcd3';
import { Host } from 'etcd3/lib/connection-pool.js';
import { createTlsChannel, type TlsFiles } from '../../runtime/grpc-tls.ts';
import type { Secret } from '../../runtime/secret.ts';

/** Who we are to etcd, and who etcd must be. */
export type EtcdAccess = {
  /** Read for each new connection, so that renewed certificates are taken over. */
  readonly readTls?: () => TlsFiles;
  /** For an etcd that asks for a password. A certificate is better: it is not sent. */
  readonly user?: { readonly name: string; readonly password: Secret<string> };
};

const CHANNEL = {
  // What one connection suffers is not felt by another.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_channelz': 0,
  'grpc.max_receive_message_length': -1,
};

/** Any authority of the system, and no certificate of ours. */
const USUAL: TlsFiles = { ca: undefined, own: undefined };

type Service = keyof typeof Services;

/** A call of one answer, as grpc-js makes it from etcd's own description. */
type UnaryCall<T> = (
  payload: unknown,
  metadata: Metadata,
  options: CallOptions,
  answered: (error: ServiceError | null, answer: T) => void,
) => void;

/** Calls reject with the error of grpc-js. Nothing is repeated. */
export class EtcdConnection implements ICallable<Host> {
  readonly kv = new KVClient(this);
  readonly watches = new WatchClient(this);
  readonly leases = new LeaseClient(this);
  readonly maintenance = new MaintenanceClient(this);
  readonly cluster = new ClusterClient(this);
  readonly callOptionsFactory = undefined;
  readonly #host: Host;
  readonly #user: EtcdAccess['user'];
  readonly #metadata = new Metadata();
  readonly #clients = new Set<Client>();

  /** Throws what `readTls` throws. */
  constructor(url: URL, { readTls, user }: EtcdAccess) {
    const isSecure = url.protocol === 'https:';
    const secure = isSecure ? createTlsChannel(url.hostname, readTls?.() ?? USUAL) : undefined;
    const options = { ...CHANNEL, ...secure?.options };
    this.#host = new Host(url.host, secure?.credentials ?? credentials.createInsecure(), options);
    this.#user = user;
    // A member without a majority is no etcd: it refuses such calls, and ends such watches.
    this.#metadata.set('hasleader', 'true');
  }

  /** Exchanges the password, if there is one, for a token. Comes before the first call. */
  async signIn(options: CallOptions): Promise<void> {
    if (this.#user === undefined || this.#metadata.get('token').length > 0) return;
    const { name, password } = this.#user;
    const request = { name, password: password.reveal() };
    const { token } = await this.exec<{ token: string }>('Auth', 'authenticate', request, options);
    this.#metadata.set('token', token);
  }

  exec<T>(service: Service, method: string, payload: unknown, options: CallOptions = {}): Promise<T> {
    const client = this.#clientOf(service) as unknown as Record<string, UnaryCall<T>>;
    return new Promise((resolve, reject) => {
      client[method]?.(payload, this.#metadata, options, (error, answer) =>
        error === null ? resolve(answer) : reject(error),
      );
    });
  }

  async withConnection<T>(
    service: Service,
    use: (connection: { resource: Host; client: Client; metadata: Metadata }) => T | Promise<T>,
  ): Promise<T> {
    return use({ resource: this.#host, client: this.#clientOf(service), metadata: this.#metadata });
  }

  /** Whoever made the call hears of it, and decides. */
  markFailed(): void {}

  /** Calls that were made go on. */
  close(): void {
    // The host's own way keeps a process alive for a second.
    for (const client of this.#clients) client.close();
  }

  #clientOf(service: Service): Client {
    const client = this.#host.getServiceClient(service);
    this.#clients.add(client);
    return client;
  }
}
