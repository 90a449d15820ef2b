// A connection to one etcd member. It uses only the messages and service clients of the etcd3 package. The package's
// own connection is avoided because it rejects reads after failed writes, retries writes that may have happened, and
// has no deadlines. The package's watcher also loses events.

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
import { withSocketCleanup } from '../../lib/runtime/grpc-cleanup.ts';
import { createTlsChannel, type TlsFiles } from '../../lib/runtime/grpc-tls.ts';
import type { Secret } from '../../lib/runtime/secret.ts';
import { type EtcdStatus, readStatus, STATUS_PATH } from './etcd-status.ts';

/** The credentials for etcd, and the CA that verifies it. */
export type EtcdAccess = {
  /** Called for each new connection, so that renewed certificates are used. */
  readonly readTls?: () => TlsFiles;
  /** For an etcd that requires a password. A certificate is safer, because its key is never sent. */
  readonly user?: { readonly name: string; readonly password: Secret<string> };
};

const CHANNEL = {
  // No shared subchannels, so that a failure of one connection does not affect the others.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_http_proxy': 0,
  'grpc.enable_channelz': 0,
  'grpc.max_receive_message_length': -1,
};

/** The system's CAs, and no client certificate. */
const USUAL: TlsFiles = { ca: undefined, own: undefined };

type Service = keyof typeof Services;

/** A unary call, as grpc-js generates it from etcd's service description. */
type UnaryCall<T> = (
  payload: unknown,
  metadata: Metadata,
  options: CallOptions,
  onResponse: (error: ServiceError | null, response: T) => void,
) => void;

/**
 * A connection to one etcd member. Calls are never retried.
 *
 * @throws The grpc-js error, from any call that fails.
 */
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

  /**
   * Creates the connection.
   *
   * @throws Any error from `readTls`.
   */
  constructor(url: URL, { readTls, user }: EtcdAccess) {
    const isSecure = url.protocol === 'https:';
    const secure = isSecure ? createTlsChannel(url.hostname, readTls?.() ?? USUAL) : undefined;
    const options = { ...CHANNEL, ...secure?.options };
    this.#host = new Host(
      url.host,
      withSocketCleanup(secure?.credentials ?? credentials.createInsecure()),
      options,
    );
    this.#user = user;
    // With this header, a member without a leader rejects calls and ends watches.
    this.#metadata.set('hasleader', 'true');
  }

  /** Exchanges the password, if there is one, for a token. Must precede the first call. */
  async signIn(options: CallOptions): Promise<void> {
    if (this.#user === undefined || this.#metadata.get('token').length > 0) return;
    const { name, password } = this.#user;
    const request = { name, password: password.reveal() };
    const { token } = await this.exec<{ token: string }>('Auth', 'authenticate', request, options);
    this.#metadata.set('token', token);
  }

  /** Like `maintenance.status`, but includes the storage quota. */
  status(options: CallOptions): Promise<EtcdStatus> {
    const client = this.#clientOf('Maintenance');
    return new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        STATUS_PATH,
        Buffer.from,
        readStatus,
        '',
        this.#metadata,
        options,
        (error, status) => (status === undefined ? reject(error) : resolve(status)),
      );
    });
  }

  exec<T>(service: Service, method: string, payload: unknown, options: CallOptions = {}): Promise<T> {
    const client = this.#clientOf(service) as unknown as Record<string, UnaryCall<T>>;
    return new Promise((resolve, reject) => {
      client[method]?.(payload, this.#metadata, options, (error, response) =>
        error === null ? resolve(response) : reject(error),
      );
    });
  }

  async withConnection<T>(
    service: Service,
    callback: (connection: { resource: Host; client: Client; metadata: Metadata }) => T | Promise<T>,
  ): Promise<T> {
    return callback({ resource: this.#host, client: this.#clientOf(service), metadata: this.#metadata });
  }

  /** Does nothing: the caller receives the error and handles it. */
  markFailed(): void {}

  /** Closes the connection. Calls that were sent continue, and those that wait for the connection fail. */
  close(): void {
    // `Host.close` would keep the process alive for a second.
    for (const client of this.#clients) client.close();
  }

  #clientOf(service: Service): Client {
    const client = this.#host.getServiceClient(service);
    this.#clients.add(client);
    return client;
  }
}
