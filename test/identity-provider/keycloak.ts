// A real Keycloak with one realm, on loopback. `make identity-test` installs it and names its folder in KEYCLOAK_HOME.

import { spawn } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { findFreePort } from '../../examples/processes/free-port.ts';

export const AUDIENCE = 'agents';

const REALM = 'company';
const PASSWORD = randomBytes(12).toString('hex');
/** Never requested: the code is read from the redirect. */
const REDIRECT_URI = 'http://127.0.0.1/signed-in';
const KEY_PROVIDER = 'org.keycloak.keys.KeyProvider';

export type User = { readonly groups: readonly string[]; readonly roles?: readonly string[] };
export type Tokens = { readonly access_token: string; readonly refresh_token: string };

export class Keycloak {
  readonly issuer: string;
  readonly keysUrl: string;
  readonly close: () => Promise<void>;
  readonly #origin: string;

  private constructor(origin: string, close: () => Promise<void>) {
    this.#origin = origin;
    this.issuer = `${origin}/realms/${REALM}`;
    this.keysUrl = `${this.issuer}/protocol/openid-connect/certs`;
    this.close = close;
  }

  /** Starts Keycloak with an empty database, and creates these users by name. */
  static async start(users: Readonly<Record<string, User>>): Promise<Keycloak> {
    const home = process.env.KEYCLOAK_HOME;
    if (home === undefined) throw new Error('KEYCLOAK_HOME is not set: run make identity-test');
    const port = await findFreePort();
    const flags = ['--db=dev-mem', '--http-host=127.0.0.1', `--http-port=${port}`];
    const env = {
      ...process.env,
      KC_BOOTSTRAP_ADMIN_USERNAME: 'admin',
      KC_BOOTSTRAP_ADMIN_PASSWORD: PASSWORD,
    };
    // The script starts Java as a child, so the whole process group must be ended.
    const child = spawn(join(home, 'bin/kc.sh'), ['start-dev', ...flags], { env, detached: true });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
    const closed = once(child, 'close');
    const isRunning = (): boolean => child.exitCode === null && child.signalCode === null;
    const kill = (): void => void (isRunning() && child.pid && process.kill(-child.pid, 'SIGKILL'));
    process.once('exit', kill);
    const keycloak = new Keycloak(`http://127.0.0.1:${port}`, async () => {
      kill();
      await closed;
    });
    while ((await keycloak.#adminToken().catch(() => undefined)) === undefined) {
      if (!isRunning()) throw new Error(`Keycloak exited:\n${output}`);
      await delay(500);
    }
    await keycloak.#admin('POST', '', toRealm(users)).catch(async (error: unknown) => {
      await keycloak.close();
      throw error;
    });
    return keycloak;
  }

  /** Signs in as a browser does: the login form, and the authorization code flow with PKCE. */
  async signIn(username: string): Promise<Tokens> {
    const verifier = randomBytes(32).toString('base64url');
    const client = { client_id: AUDIENCE, redirect_uri: REDIRECT_URI };
    const query = new URLSearchParams({
      ...client,
      response_type: 'code',
      scope: 'openid',
      code_challenge: hash('sha256', verifier, 'base64url'),
      code_challenge_method: 'S256',
    });
    const page = await send(`${this.issuer}/protocol/openid-connect/auth?${query}`);
    const action = /<form[^>]* action="([^"]+)"/.exec(await page.text())?.[1] ?? '';
    const cookies = page.headers.getSetCookie().map((cookie) => cookie.split(';')[0]);
    const redirect = await send(action.replaceAll('&amp;', '&'), {
      method: 'POST',
      headers: { cookie: cookies.join('; ') },
      body: new URLSearchParams({ username, password: PASSWORD }),
    });
    const code = new URL(redirect.headers.get('location') ?? '').searchParams.get('code') ?? '';
    return grant(this.issuer, { ...client, grant_type: 'authorization_code', code, code_verifier: verifier });
  }

  refresh({ refresh_token }: Tokens): Promise<Tokens> {
    return grant(this.issuer, { client_id: AUDIENCE, grant_type: 'refresh_token', refresh_token });
  }

  async joinGroup(user: string, group: string): Promise<void> {
    await this.#admin('PUT', `/${REALM}/users/${user}/groups/${group}`);
  }

  /** Adds a signing key. The one with the highest priority signs, and the others stay published. */
  async addKey(priority: number): Promise<void> {
    await this.#admin('POST', `/${REALM}/components`, {
      name: `key-${priority}`,
      providerId: 'rsa-generated',
      providerType: KEY_PROVIDER,
      config: { priority: [String(priority)] },
    });
  }

  async removeKey(kid: string | undefined): Promise<void> {
    const response = await this.#admin('GET', `/${REALM}/keys`);
    const { keys } = (await response.json()) as { keys: { kid: string; providerId: string }[] };
    await this.#admin('DELETE', `/${REALM}/components/${keys.find((key) => key.kid === kid)?.providerId}`);
  }

  async #adminToken(): Promise<string> {
    const fields = { client_id: 'admin-cli', grant_type: 'password', username: 'admin', password: PASSWORD };
    return (await grant(`${this.#origin}/realms/master`, fields)).access_token;
  }

  async #admin(method: string, path: string, body?: object): Promise<Response> {
    const headers = {
      authorization: `Bearer ${await this.#adminToken()}`,
      'content-type': 'application/json',
    };
    return send(`${this.#origin}/admin/realms${path}`, {
      method,
      headers,
      body: JSON.stringify(body) ?? null,
    });
  }
}

/** Throws for an error status, and follows no redirect. */
async function send(url: string, init: RequestInit = {}): Promise<Response> {
  const response = await fetch(url, { ...init, redirect: 'manual' });
  if (response.status >= 400) throw new Error(`${url}: ${response.status} ${await response.text()}`);
  return response;
}

async function grant(issuer: string, fields: Record<string, string>): Promise<Tokens> {
  const body = new URLSearchParams(fields);
  const response = await send(`${issuer}/protocol/openid-connect/token`, { method: 'POST', body });
  return (await response.json()) as Tokens;
}

/** The id of each user and group is its name, cut to the 36 characters that Keycloak allows. */
function toRealm(users: Readonly<Record<string, User>>): object {
  const namesOf = (field: keyof User) => [
    ...new Set(Object.values(users).flatMap((user) => user[field] ?? [])),
  ];
  const mapper = (protocolMapper: string, config: object) => ({
    name: protocolMapper,
    protocol: 'openid-connect',
    protocolMapper,
    config: { 'access.token.claim': 'true', ...config },
  });
  return {
    realm: REALM,
    enabled: true,
    accessTokenLifespan: 1_800,
    groups: namesOf('groups').map((name) => ({ id: name.slice(-36), name })),
    roles: { realm: namesOf('roles').map((name) => ({ name })) },
    clients: [
      {
        clientId: AUDIENCE,
        publicClient: true,
        redirectUris: [REDIRECT_URI],
        protocolMappers: [
          mapper('oidc-group-membership-mapper', { 'claim.name': 'groups', 'full.path': 'true' }),
          mapper('oidc-audience-mapper', { 'included.client.audience': AUDIENCE }),
        ],
      },
    ],
    users: Object.entries(users).map(([name, { groups, roles = [] }]) => ({
      id: name,
      username: name,
      enabled: true,
      email: `${name}@example.com`,
      firstName: name,
      lastName: 'Example',
      credentials: [{ type: 'password', value: PASSWORD }],
      groups,
      realmRoles: roles,
    })),
  };
}
