// Runs a client under `flyball run` against the mock provider, with its own home folder.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import type { Provider } from '../../examples/provider/provider.ts';
import type { UsageRow } from '../../sidecar/observe/records/usage-totals.ts';
import { toKeyStore } from '../../sidecar/upstream/key-store.ts';
import { readCertificates } from '../../sidecar/upstream/pod-cas.ts';
import { FLYBALL, runWords } from '../cli/flyball.ts';
import { createFolder, type Folder } from '../folder.ts';
import { AGENT_KEYS, REGION } from '../sidecar/protocol/bedrock/mock/signature.ts';

/** The timeout after which a client is killed. */
export const PATIENCE_MS = 180_000;

const AT_AWS = {
  AWS_ACCESS_KEY_ID: AGENT_KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: AGENT_KEYS.secretAccessKey,
  AWS_REGION: REGION,
  AWS_DEFAULT_REGION: REGION,
  AWS_EC2_METADATA_DISABLED: 'true',
};

/** `path` is put before the usual PATH. */
export type Surroundings = Pick<ClientSetup, 'env'> & {
  readonly provider: Provider;
  readonly path: string;
  readonly bedrockUrl?: string | undefined;
  /** The CA of the mocks that run at the providers' real addresses. If set, the client is not given a mock base URL. */
  readonly caFile?: string;
};

export type CommandRun = {
  /** Null after death by a signal. `runClient` has the summary's code instead, such as 143 for SIGTERM. */
  readonly exitCode: number | null;
  readonly out: string;
  readonly err: string;
  /** The complete output. */
  readonly text: string;
};

/** `err` excludes the summary. */
export type ClientRun = CommandRun & { readonly usage: readonly UsageRow[] };

/** Variables and files that a program needs in addition to the usual ones. A file's path is relative to its home. */
export type ClientSetup = {
  readonly env?: NodeJS.ProcessEnv;
  readonly files?: Readonly<Record<string, string>>;
};

/** Gemini CLI runs tools only in a folder that it trusts. */
export const GEMINI_SETTINGS = {
  security: { folderTrust: { enabled: false } },
  privacy: { usageStatisticsEnabled: false },
};

/** The settings file without which Gemini CLI exits if it has a base URL. */
export const GEMINI_WITH_BASE_URL = {
  '.gemini/settings.json': JSON.stringify({
    ...GEMINI_SETTINGS,
    security: { ...GEMINI_SETTINGS.security, auth: { selectedType: 'gemini-api-key' } },
  }),
};

/** The home and working directory of a client, with the policy, and with the settings that clients need to call the mock. */
export function createHome(policy: string, provider: Provider): Folder {
  return createFolder({
    'policy.yaml': policy,
    '.codex/config.toml': `openai_base_url = "${provider.openaiBaseUrl}"\n`,
    ...GEMINI_WITH_BASE_URL,
  });
}

/** Inherits nothing else from our environment: no keys, accounts or proxies. */
function environmentOf(
  home: Folder,
  { provider, path, bedrockUrl, caFile, env }: Surroundings,
): NodeJS.ProcessEnv {
  const addresses = {
    OPENAI_BASE_URL: provider.openaiBaseUrl,
    ANTHROPIC_BASE_URL: provider.anthropicBaseUrl,
    GOOGLE_GEMINI_BASE_URL: provider.geminiBaseUrl,
  };
  return {
    PATH: `${path}:${process.env.PATH}`,
    HOME: home.path,
    TERM: 'dumb',
    OPENAI_API_KEY: 'dummy',
    ANTHROPIC_API_KEY: 'dummy',
    CODEX_API_KEY: 'dummy',
    GEMINI_API_KEY: 'dummy',
    ...((bedrockUrl ?? caFile) && AT_AWS),
    ...(caFile ? trusting(caFile) : addresses),
    ...env,
  };
}

/** The mocks' CA stands in for a public one, so every runtime trusts it. */
export function trusting(caFile: string): NodeJS.ProcessEnv {
  const names = ['NODE_EXTRA_CA_CERTS', 'SSL_CERT_FILE', 'AWS_CA_BUNDLE', 'REQUESTS_CA_BUNDLE', 'DENO_CERT'];
  const store = `${caFile}.jks`;
  writeFileSync(store, toKeyStore(readCertificates(caFile)));
  return {
    ...Object.fromEntries(names.map((name) => [name, caFile])),
    JAVA_TOOL_OPTIONS: `-Djavax.net.ssl.trustStore=${store}`,
  };
}

/** Rejects when flyball itself fails. */
export async function runClient(
  command: readonly string[],
  home: Folder,
  surroundings: Surroundings,
  moreFlags: readonly string[] = [],
): Promise<ClientRun> {
  const { bedrockUrl } = surroundings;
  const flags = ['--summary', 'json', ...(bedrockUrl ? ['--upstream', `bedrock=bedrock+${bedrockUrl}`] : [])];
  const words = runWords(home.pathOf('policy.yaml'), [...flags, ...moreFlags], command);
  const printed = await runInHome([FLYBALL, ...words], home, surroundings);
  const [line, summary] = /(\{"exitCode".*)\n/.exec(printed.err) ?? [];
  if (line === undefined) throw new Error(`flyball run ended without a summary: ${printed.text}`);
  return { ...printed, ...JSON.parse(summary ?? ''), err: printed.err.replace(line, '') };
}

/** Runs a command without Flyball. */
export async function runInHome(
  [program = '', ...words]: readonly string[],
  home: Folder,
  surroundings: Surroundings,
): Promise<CommandRun> {
  const child = spawn(program, words, {
    cwd: home.path,
    env: environmentOf(home, surroundings),
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: PATIENCE_MS,
  });
  const [out, err, [exitCode]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ]);
  return { exitCode, out, err, text: out + err };
}
