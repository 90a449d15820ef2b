// Starts `flyball serve` with a state folder of its own.

import { dirname, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { findFreePort } from '../../examples/processes/free-port.ts';
import { type ConfiguredProxy, startConfigured } from '../peers/configured-proxy.ts';
import { FLYBALL } from '../peers/flyball.ts';
import { withoutProxies } from '../peers/peer.ts';
import type { PinnedProcess } from '../pinned-process.ts';
import { readSum } from './turn-proxy.ts';

const POLL_MS = 100;

type Server = {
  readonly process: PinnedProcess;
  readonly metricsUrl: string;
  /** Resolves when the server has its policies. */
  untilReady(): Promise<void>;
  /** Returns the output tokens of one agent, or of all. */
  countedTokens(agent?: string): Promise<number>;
};

export type ServeOptions = {
  readonly policy?: string;
  readonly words?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
};

/** Without a `policy`, `words` must name a control plane. */
export async function startServe(
  origin: string,
  { policy, words = [], env: own }: ServeOptions,
): Promise<Server> {
  const healthPort = await findFreePort();
  const health = `http://127.0.0.1:${healthPort}`;
  const metricsUrl = `${health}/metrics`;
  const serve: ConfiguredProxy = {
    programs: [FLYBALL],
    versionFlag: '--version',
    fix: '`make build` builds it',
    fileName: 'policy.yaml',
    words: (file, port) => [
      ...['serve', '--port', `${port}`, '--health-port', `${healthPort}`, ...words],
      ...(policy === undefined ? [] : ['--policies', file, '--page-port', 'off']),
      ...['--state', join(dirname(file), 'state')],
    ],
    configuration: () => policy ?? '',
  };
  const env = { ...withoutProxies(process.env), ANTHROPIC_BASE_URL: origin, OPENAI_BASE_URL: `${origin}/v1` };
  return {
    process: await startConfigured(serve, origin, { ...env, ...own }),
    metricsUrl,
    untilReady: async () => {
      while (!(await fetch(`${health}/readyz`)).ok) await pause(POLL_MS);
    },
    countedTokens: (agent = '') =>
      readSum(
        metricsUrl,
        new RegExp(`^flyball_tokens_total(?=.*agent="${agent}).*direction="output".* (\\d+)$`, 'gm'),
      ),
  };
}
