// Authenticates sidecars outside Kubernetes: by certificate, by token, or by their account on this machine.

import { hash, timingSafeEqual } from 'node:crypto';
import { createServer as createTcpServer, type Server, type Socket } from 'node:net';
import { createSecureContext, createServer as createTlsServer, type TlsOptions } from 'node:tls';
import type { Metadata } from '@grpc/grpc-js';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { isLoopback } from '../../lib/runtime/loopback.ts';
import { describeFirstOdd, oddCharacterHint } from '../../lib/runtime/odd-character.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { LocalPeer, OWNER_ONLY } from '../../lib/runtime/sockets/local-peer.ts';
import { readTextFile } from '../../lib/runtime/text-file.ts';
import type { CertificateSources } from '../certificate-metrics.ts';
import type { HubSettings } from '../clusters/hub-settings.ts';
import type { ControlSettings } from '../control-settings.ts';
import { type SidecarAccess, TLS_PORT, toToken } from './sidecar-access.ts';

/** Reload interval of the files. Certificates are valid for hours at least. */
const RELOAD_MS = 30_000;

/** The minimum token length. Shorter tokens could be guessed. */
const MIN_TOKEN = 16;

const OTHER_ACCOUNT =
  'rejected a connection from another account: to accept its sidecars, set --token-file here and --control-token there';

export type AccessSettings = Pick<ControlSettings, 'listen' | 'tlsCert' | 'tlsKey' | 'tlsCa' | 'tokenFile'> &
  Pick<HubSettings, 'clusters'>;

type Credentials = {
  /** The TLS options; undefined for plaintext. */
  readonly tls: TlsOptions | undefined;
  /** Digests of the valid tokens; undefined if no token is required. */
  readonly tokens: readonly Buffer[] | undefined;
};

/** Authenticates sidecars with the files that the settings name. */
export class FileAccess implements SidecarAccess {
  readonly #settings: AccessSettings;
  readonly #log: Log;
  readonly #reloadTimer: Timer;
  #credentials: Credentials;
  #server: Server | undefined;
  #hasRejected = false;

  private constructor(settings: AccessSettings, credentials: Credentials, log: Log, clock: Clock) {
    this.#settings = settings;
    this.#credentials = credentials;
    this.#log = log;
    this.#reloadTimer = clock.every(RELOAD_MS, () => void this.reload());
  }

  /**
   * Reads the files that the settings name.
   *
   * @throws Problem (INVALID) for an unusable file, for an incomplete set of files, and for a non-loopback address
   * without authentication.
   */
  static async open(settings: AccessSettings, log: Log, clock: Clock): Promise<FileAccess> {
    const problem = problemOf(settings);
    if (problem !== undefined) throw new Problem('INVALID', problem);
    const credentials = await readCredentials(settings);
    const odd = describeFirstOdd((await read(settings.tokenFile)) ?? '', settings.tokenFile);
    if (odd !== undefined) log.warn(`a token may never match: ${odd}`);
    return new FileAccess(settings, credentials, log, clock);
  }

  /** The loaded certificates. After a failed reload they may differ from the files on disk. */
  get certificates(): CertificateSources {
    return {
      server: () => this.#credentials.tls?.cert?.toString(),
      ca: () => this.#credentials.tls?.ca?.toString(),
    };
  }

  createServer(accept: (socket: Socket) => void): Server {
    const { tls } = this.#credentials;
    const hasCredentials = (this.#settings.tlsCa ?? this.#settings.tokenFile) !== undefined;
    const admit = hasCredentials ? accept : (socket: Socket) => void this.#admitOwner(socket, accept);
    if (tls === undefined) return createTcpServer({ noDelay: true }, admit);
    const server = createTlsServer({ ...TLS_PORT, ...tls }, admit);
    this.#server = server;
    return server;
  }

  async #admitOwner(socket: Socket, accept: (socket: Socket) => void): Promise<void> {
    const isTrusted = await LocalPeer.of(socket.on('error', () => undefined)).isTrusted(OWNER_ONLY);
    if (socket.destroyed) return;
    if (isTrusted) return accept(socket);
    socket.destroy();
    if (!this.#hasRejected) this.#log.warn(OTHER_ACCOUNT);
    this.#hasRejected = true;
  }

  async identify(metadata: Metadata): Promise<'anybody'> {
    const { tokens } = this.#credentials;
    const [given = ''] = metadata.get('authorization');
    const digest = digestOf(toToken(String(given)));
    if (tokens?.some((token) => timingSafeEqual(token, digest)) === false)
      throw new Problem('UNAUTHENTICATED', 'the token is missing or unknown');
    return 'anybody';
  }

  /** Reloads the files. If one is unusable, the last good credentials stay. */
  async reload(): Promise<void> {
    try {
      this.#credentials = await readCredentials(this.#settings);
      const { tls } = this.#credentials;
      if (tls !== undefined && this.#server !== undefined && 'setSecureContext' in this.#server)
        (this.#server as ReturnType<typeof createTlsServer>).setSecureContext(tls);
    } catch (error) {
      this.#log.error('failed to reload certificates or tokens: keeping the last valid ones', { error });
    }
  }

  close(): void {
    this.#reloadTimer.cancel();
  }
}

function problemOf({
  listen,
  tlsCert,
  tlsKey,
  tlsCa,
  tokenFile,
  clusters,
}: AccessSettings): string | undefined {
  if (clusters !== undefined && tlsCa === undefined)
    return '--clusters requires --tls-ca: clusters are identified by their certificates';
  if ((tlsCert === undefined) !== (tlsKey === undefined))
    return '--tls-cert and --tls-key must be used together';
  if (tlsCa !== undefined && tlsCert === undefined) return '--tls-ca requires --tls-cert and --tls-key';
  if (isLoopback(listen.host)) return undefined;
  const reach = `other machines can reach ${listen.host}`;
  if (tlsCert === undefined) return `${reach}: set --tls-cert and --tls-key, or listen on 127.0.0.1`;
  return tlsCa === undefined && tokenFile === undefined
    ? `${reach} without authentication: set --tls-ca or --token-file, or listen on 127.0.0.1`
    : undefined;
}

async function readCredentials(settings: AccessSettings): Promise<Credentials> {
  const [cert, key, ca, tokens] = await Promise.all([
    read(settings.tlsCert),
    read(settings.tlsKey),
    read(settings.tlsCa),
    read(settings.tokenFile),
  ]);
  return {
    tls: cert === undefined || key === undefined ? undefined : toTls(cert, key, ca),
    tokens: tokens === undefined ? undefined : toTokens(tokens, settings.tokenFile),
  };
}

async function read(file: string | undefined): Promise<string | undefined> {
  if (file === undefined) return undefined;
  try {
    return await readTextFile(file);
  } catch (error) {
    throw new Problem('INVALID', `failed to read ${file}`, error);
  }
}

function toTls(cert: string, key: string, ca: string | undefined): TlsOptions {
  const files = { cert, key, ...(ca !== undefined && { ca }) };
  try {
    createSecureContext(files);
  } catch (error) {
    const message = `--tls-cert, --tls-key and --tls-ca must contain valid certificates and a matching key${oddCharacterHint(cert, '--tls-cert')}${oddCharacterHint(key, '--tls-key')}`;
    throw new Problem('INVALID', message, error);
  }
  return {
    ...files,
    requestCert: ca !== undefined,
    rejectUnauthorized: ca !== undefined,
    minVersion: 'TLSv1.2',
  };
}

function toTokens(text: string, file = ''): readonly Buffer[] {
  const tokens = text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '');
  if (tokens.length === 0 || tokens.some((token) => token.length < MIN_TOKEN))
    throw new Problem(
      'INVALID',
      `${file} must contain one token per line, each at least ${MIN_TOKEN} characters long${oddCharacterHint(text)}`,
    );
  return tokens.map(digestOf);
}

function digestOf(token: string): Buffer {
  return hash('sha256', token, 'buffer');
}
