// Runs a client under `flyball run`, in front of the mock provider, with a home of its own.

import { spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import type { Provider } from '../../examples/provider/provider.ts';
import type { UsageRow } from '../../sidecar/observe/records/usage-totals.ts';
import { FLYBALL, runWords } from '../cli/flyball.ts';
import { createFolder, type Folder } from '../folder.ts';
import { AGENT_KEYS, REGION } from '../sidecar/protocol/bedrock/mock/signature.ts';

/** A client that runs for so long is stopped. */
export const PATIENCE_MS = 180_000;

const AT_AWS = {
  AWS_ACCESS_KEY_ID: AGENT_KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: AGENT_KEYS.secretAccessKey,
  AWS_REGION: REGION,
  AWS_DEFAULT_REGION: REGION,
  AWS_EC2_METADATA_DISABLED: 'true',
};

/** `path` is put before the usual PATH. */
export type Surroundings = {
  readonly provider: Provider;
  readonly path: string;
  readonly bedrockUrl?: string | undefined;
  /** The CA of the mocks that stand at the providers' own addresses. With it, the client gets no base URL of a mock. */
  readonly caFile?: string;
};

export type ClientRun = {
  readonly exitCode: number;
  readonly usage: readonly UsageRow[];
  /** All that it printed. */
  readonly text: string;
};

/** The home and working directory of a client, with the policy, and with the settings that clients need to use an API key. */
export function createHome(policy: string, provider: Provider): Folder {
  const home = createFolder({ 'policy.yaml': policy });
  for (const name of ['.codex', '.gemini']) mkdirSync(home.pathOf(name));
  home.write('.codex/config.toml', `openai_base_url = "${provider.openaiBaseUrl}"\n`);
  const settings = {
    security: { auth: { selectedType: 'gemini-api-key' }, folderTrust: { enabled: false } },
    privacy: { usageStatisticsEnabled: false },
  };
  home.write('.gemini/settings.json', JSON.stringify(settings));
  return home;
}

/** Nothing else of ours: no key, no account, no proxy. */
function environmentOf(
  home: Folder,
  { provider, path, bedrockUrl, caFile }: Surroundings,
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
    ...(caFile ? { NODE_EXTRA_CA_CERTS: caFile, SSL_CERT_FILE: caFile, AWS_CA_BUNDLE: caFile } : addresses),
  };
}

/** Rejects when flyball itself fails. */
export async function runClient(
  command: readonly string[],
  home: Folder,
  surroundings: Surroundings,
): Promise<ClientRun> {
  const { bedrockUrl } = surroundings;
  const flags = ['--summary', 'json', ...(bedrockUrl ? ['--upstream', `bedrock=bedrock+${bedrockUrl}`] : [])];
  const words = runWords(home.pathOf('policy.yaml'), flags, command);
  const text = await runInHome([FLYBALL, ...words], home, surroundings);
  const summary = /\{"exitCode".*$/m.exec(text)?.[0];
  if (summary === undefined) throw new Error(`flyball run ended without a summary: ${text}`);
  return { ...JSON.parse(summary), text };
}

/** Resolves to all that the command printed. */
export async function runInHome(
  [program = '', ...words]: readonly string[],
  home: Folder,
  surroundings: Surroundings,
): Promise<string> {
  const child = spawn(program, words, {
    cwd: home.path,
    env: environmentOf(home, surroundings),
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: PATIENCE_MS,
  });
  let text = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (part: string) => {
      text += part;
    });
  }
  await new Promise((resolve) => child.once('close', resolve));
  return text;
}
