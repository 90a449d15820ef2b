// The files of one user, and Flyball as a process that uses them in any mode without a control plane.

import { generateKeyPairSync } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SignJWT } from 'jose';
import { createProvider } from '../../../examples/provider/provider.ts';
import { createFolder } from '../../folder.ts';
import { sendCall } from '../../send-call.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { toolCall } from '../../sidecar/mcp/sdks/messages.ts';
import { flyball, type Running, startFlyball, startServe } from '../flyball.ts';
import { ACCOUNT_KEY, startAccount } from '../gateway/objects/account.ts';

export const MODES = ['run', 'serve', 'gateway', 'mcp'] as const;
export type Mode = (typeof MODES)[number];

export const PLACES = ['the default folder', '--state'] as const;
export type Place = (typeof PLACES)[number];

/** `root` has the user's home folder, and beside it the folder that `--state` names. */
export type Location = { readonly root: string; readonly place: Place };

export const stateFolderOf = ({ root, place }: Location): string =>
  join(root, place === '--state' ? 'named' : 'home/.local/state/flyball');

/** The response to a call. `reason` is set if Flyball has denied it. */
export type Result = { readonly isOk: boolean; readonly reason: string | undefined; readonly text: string };

type CallOptions = { readonly body?: object; readonly headers?: Record<string, string> };

/** A running process. With `mcp`, it takes only tool calls. */
export type Session = {
  readonly running: Running;
  /** The sidecar's own port. */
  readonly url: string;
  /** Sends a GET, or a POST if there is a body. At a gateway, the caller is ann unless the headers have another token. */
  send(path: string, options?: CallOptions): Promise<Result>;
  callTool(name: string, options?: CallOptions): Promise<Result>;
  /** Runs a command for this state folder, and resolves to its output. */
  command(...words: string[]): Promise<string>;
  /** Returns the header of a gateway's caller. */
  headersOf(user: string): Promise<Record<string, string>>;
  readonly signingKey: string;
  end(how: 'shutdown' | 'SIGKILL'): Promise<void>;
};

export type Policies = {
  readonly limits: readonly string[];
  readonly fields: readonly string[];
  readonly alwaysOnLimits: readonly string[];
};

/** Responds to each request with an empty result. */
const MCP_SERVER = `while read -r line; do echo "$line" | sed 's/"method".*/"result":{"content":[]}}/'; done`;

export type Installation = Awaited<ReturnType<typeof install>>;

/** Creates what is not state: the providers, the keys and the policy files. */
export async function install(mode: Mode) {
  const provider = await createProvider({ behaviour: { pendingPolls: 0 } });
  const account = await startAccount();
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const files = createFolder({
    'keys.pem': publicKey.export({ type: 'spki', format: 'pem' }),
    'signing.key': privateKey.export({ type: 'pkcs8', format: 'pem' }),
    'provider.key': ACCOUNT_KEY,
  });
  const keys = ['openai', 'anthropic', 'tools'].map((name) => `${name}=${files.pathOf('provider.key')}`);
  const headersOf = async (sub: string) => {
    const token = new SignJWT({ sub }).setProtectedHeader({ alg: 'EdDSA' }).setExpirationTime('1h');
    return { authorization: `Bearer ${await token.sign(privateKey)}` };
  };
  const ownHeaders = mode === 'gateway' ? await headersOf('ann') : {};

  async function start(location: Location, { limits, fields, alwaysOnLimits }: Policies): Promise<Session> {
    files.write('policy.yaml', policyOf(limits, fields.map((field) => `  ${field}\n`).join('')));
    const home = join(location.root, 'home');
    mkdirSync(home, { recursive: true });
    if (alwaysOnLimits.length > 0) {
      const folder = join(home, '.config/flyball/policies');
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, 'own.yaml'), policyOf(alwaysOnLimits).replace('name: test', 'name: own'));
    }
    const stateFlag = location.place === '--state' ? ['--state', stateFolderOf(location)] : [];
    const env = {
      HOME: home,
      XDG_STATE_HOME: undefined,
      FLYBALL_ALWAYS_ON: undefined,
      OPENAI_BASE_URL: provider.openaiBaseUrl,
      ANTHROPIC_BASE_URL: account.url,
      ...(mode === 'gateway' && { FLYBALL_PROVIDER_KEYS: keys.join() }),
    };
    const words = ['--policies', files.pathOf('policy.yaml'), ...stateFlag];
    words.push('--confirmation', 'none');
    if (mode !== 'mcp') words.push('--upstream', `tools=${provider.url}/tools`);
    if (mode === 'gateway') words.push('--user-keys', files.pathOf('keys.pem'));
    const { running, url, base = url } = await STARTS[mode](words, env);

    const send: Session['send'] = async (path, { body, headers: given } = {}) => {
      const headers = { ...ownHeaders, ...given };
      const response = await (body ? sendCall(base + path, body, headers) : fetch(base + path, { headers }));
      const reason = response.headers.get('flyball-reason') ?? undefined;
      return { isOk: response.ok, reason, text: await response.text() };
    };
    return {
      running,
      url,
      send,
      headersOf,
      signingKey: files.pathOf('signing.key'),
      callTool:
        mode === 'mcp'
          ? toStdioCaller(running)
          : (name, options) => send(`/upstream/tools/${name}`, { body: {}, ...options }),
      command: async (...command) => {
        // The other commands find the running process.
        const isOffline = ['budget', 'accept-loss'].includes(command[0] ?? '');
        const { code, out, err } = await flyball([...command, ...(isOffline ? stateFlag : [])], { env });
        if (code !== 0) throw new Error(`flyball ${command.join(' ')} failed: ${out}${err}`);
        return out;
      },
      end: async (how) => {
        const { stdin } = running.process;
        if (how === 'SIGKILL' || stdin === null) await running.stop(how === 'SIGKILL' ? how : 'SIGTERM');
        // The commands of run and mcp exit at the end of their input.
        stdin?.end();
        await running.finished;
      },
    };
  }

  const remove = async (): Promise<void> => {
    await provider.close();
    account.close();
    files.remove();
  };
  return { start, remove };
}

type Started = { readonly running: Running; readonly url: string; readonly base?: string };

const STARTS: Record<Mode, (words: readonly string[], env: NodeJS.ProcessEnv) => Promise<Started>> = {
  run: async (words, env) => {
    const flags = ['--agent', 'coder', '--capture', 'off', '--port', '0', '--health-port', '0'];
    const command = ['sh', '-c', 'echo "$FLYBALL_URL"; read -r _'];
    const running = startFlyball(['run', ...words, ...flags, '--', ...command], { env, keepsInput: true });
    const base = (await running.printed('\n')).trim();
    return { running, url: new URL(base).origin, base };
  },
  serve: async (words, env) => {
    const running = await startServe([...words, '--page-port', 'off'], env);
    return { running, url: running.url };
  },
  gateway: async (words, env) => {
    const { running, url } = await STARTS.serve([...words, '--listen', '127.0.0.1:0', '--plain-http'], env);
    const [, base = ''] = /can connect at (\S+)/.exec(await running.said('TOKEN COMMAND')) ?? [];
    return { running, url, base };
  },
  mcp: async (words, env) => ({
    running: startFlyball(['mcp', ...words, '--', 'sh', '-c', MCP_SERVER], { env, keepsInput: true }),
    url: '',
  }),
};

function toStdioCaller(running: Running): Session['callTool'] {
  let calls = 0;
  return async (name) => {
    const id = `call-${++calls}.`;
    running.process.stdin?.write(`${toolCall(name, {}, id)}\n`);
    const lines = (await running.printed(id)).split('\n');
    const text = lines.find((line) => line.includes(id)) ?? '';
    return { isOk: text.includes('"content":[]'), reason: /reason=(\w+)/.exec(text)?.[1], text };
  };
}
