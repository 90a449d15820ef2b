// A KubeConfig that shares one Agent and one login across all requests. The library's class opens a connection per
// request, and runs the credential plugin for every request that has no token yet.

import type { AgentOptions } from 'node:https';
import type { Cluster, DispatcherOptions, User } from '@kubernetes/client-node';
import { Agent, type buildConnector, type Dispatcher } from 'undici';
import { createClock } from '../../../lib/runtime/clock.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { within } from '../../../lib/runtime/wait.ts';
import type { ApiAddress } from './api-address.ts';
import { type KubeContext, readContext } from './kubeconfig.ts';
import { KubeConfig, RequestContext } from './kubernetes-library.ts';
import { OidcLogin } from './oidc-login.ts';

/** Files are read again after this time. Kubernetes replaces tokens and certificates long before they expire. */
const LOGIN_AGE_MS = 60_000;

/** The timeout of a credential plugin or an identity provider. */
const LOGIN_TIMEOUT_MS = 60_000;

/** The timeout for response headers, and by default between two chunks of the body. */
const REQUEST_TIMEOUT_MS = 15_000;

/** How long an idle connection stays open. Undici's default of 4 s would end it between two reconciliations. */
const IDLE_MS = 30_000;

type Login = { readonly headers: Readonly<Record<string, string>>; readonly agent: Dispatcher };

export class SharedKubeConfig extends KubeConfig {
  readonly #address: ApiAddress;
  #agent: Dispatcher = new Agent();
  #login: Promise<Login> | undefined;
  /** The time at which the current login expires, or Infinity while a login is in progress. */
  #loginEndMs = 0;
  /** The options of the current Agent, as JSON. */
  #connectionText = '';
  /** The user as last read, as JSON. */
  #userText = '';
  #oidc: OidcLogin | undefined;
  readonly server: string;

  private constructor(address: ApiAddress, { name, cluster }: KubeContext) {
    super();
    // Pin the context, so that `kubectl config use-context` cannot move a running operator to another cluster.
    this.#address = { ...address, kubeContext: name };
    this.server = cluster.server;
  }

  /**
   * Logs in.
   *
   * @throws Problem (INVALID) for files that cannot be used, or (UNAVAILABLE) for a login that fails.
   */
  static async open(address: ApiAddress): Promise<SharedKubeConfig> {
    const config = new SharedKubeConfig(address, await readContext(address));
    await config.#currentLogin();
    return config;
  }

  /**
   * Adds credentials to a request.
   *
   * @throws The same errors as `open`.
   */
  override async applySecurityAuthentication(context: RequestContext): Promise<void> {
    const { headers, agent } = await this.#currentLogin();
    for (const [name, value] of Object.entries(headers)) context.setHeaderParam(name, value);
    context.setDispatcher(agent);
  }

  /** Replaces the Agent only when certificates or the proxy have changed. The library makes the one for a proxy. */
  override createDispatcherOptions(cluster: Cluster | null, tls: AgentOptions): DispatcherOptions {
    const options = super.createDispatcherOptions(cluster, tls);
    const before = this.#connectionText;
    this.#connectionText = JSON.stringify(options);
    if (this.#connectionText === before) return { type: 'none' };
    if (options.type === 'proxy' || options.type === 'socks') return options;
    // The cast is safe: the library passes these options to an Agent too, and sets none of them to undefined.
    const connect = (options.type === 'agent' ? options.connect : {}) as Partial<buildConnector.BuildOptions>;
    this.#replaceAgent(new Agent({ connect, keepAliveTimeout: IDLE_MS }));
    return { type: 'none' };
  }

  /** Makes the next request read the files again. Call it after a connection failure: the CA may have changed. */
  reload(): void {
    if (this.#loginEndMs !== Number.POSITIVE_INFINITY) this.#loginEndMs = 0;
  }

  /** Makes the next request also run the credential plugin again. Call it after the credentials were rejected. */
  logOut(): void {
    // This call clears the library's credential cache.
    this.setExecCredentialPluginPolicy(undefined);
    this.reload();
  }

  /** Aborts all open requests. */
  async close(): Promise<void> {
    await this.#agent.destroy();
  }

  #currentLogin(): Promise<Login> {
    if (this.#login !== undefined && performance.now() < this.#loginEndMs) return this.#login;
    this.#loginEndMs = Number.POSITIVE_INFINITY;
    this.#login = this.#logIn();
    this.#login.then(
      () => (this.#loginEndMs = performance.now() + LOGIN_AGE_MS),
      () => (this.#loginEndMs = 0),
    );
    return this.#login;
  }

  async #logIn(): Promise<Login> {
    const { cluster, user } = await readContext(this.#address);
    if (cluster.server !== this.server)
      throw new Problem('INVALID', 'the API server in the kubeconfig has changed: restart the operator');
    // Omit the output of the plugin or provider from the message, because it may contain a token.
    const failed = `failed to log in as user "${user.name}": run \`kubectl version\` with the same kubeconfig for details`;
    const login = await within(createClock(), LOGIN_TIMEOUT_MS, this.#authenticate(cluster, user)).catch(
      (error: unknown) => {
        throw new Problem('UNAVAILABLE', failed, error);
      },
    );
    if (login === undefined) throw new Problem('UNAVAILABLE', failed);
    return login;
  }

  async #authenticate(cluster: Cluster, user: User): Promise<Login> {
    if (JSON.stringify(user) !== this.#userText) {
      this.#userText = JSON.stringify(user);
      this.#oidc =
        user.authProvider?.name === 'oidc' ? new OidcLogin(user.authProvider.config ?? {}) : undefined;
      this.logOut();
    }
    const token = await this.#oidc?.idToken();
    this.loadFromClusterAndUser(cluster, token === undefined ? user : { ...user, authProvider: null, token });
    const probe = new RequestContext(this.server, 'GET');
    await super.applySecurityAuthentication(probe);
    const headers = { ...probe.getHeaders(), 'user-agent': 'flyball' };
    const made = probe.getDispatcher();
    if (made !== undefined) this.#replaceAgent(made);
    return { headers, agent: this.#agent.compose(withDefaults) };
  }

  /** The old Agent finishes its open requests. */
  #replaceAgent(agent: Dispatcher): void {
    this.#agent.close().catch(() => undefined);
    this.#agent = agent;
  }
}

/**
 * Sets timeouts and disables HTTP/2. With HTTP/2, one dead connection would block all requests until the failure is
 * detected.
 */
const withDefaults: Dispatcher.DispatcherComposeInterceptor = (dispatch) => (options, handler) => {
  const bodyTimeout = options.bodyTimeout ?? REQUEST_TIMEOUT_MS;
  const own = { allowH2: false, headersTimeout: REQUEST_TIMEOUT_MS, bodyTimeout };
  return dispatch({ ...options, ...own }, handler);
};
