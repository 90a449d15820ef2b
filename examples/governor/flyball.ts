// Flyball in the governed run: a control plane, and a sidecar for each agent, because a sidecar has only one priority.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startEtcd } from '../cluster/etcd.ts';
import { FLYBALL, startMember } from '../cluster/member.ts';
import type { Agent } from './scenario.ts';

/** The policy file. */
export const POLICIES = join(import.meta.dirname, 'policies.yaml');

/** The URLs at which an agent reaches the model and the database. */
export type Addresses = { readonly openai: string; readonly database: string };

export type Flyball = {
  /** Starts the sidecar of an agent in front of these upstreams. */
  startSidecar(agent: Agent, upstreams: Addresses): Promise<Addresses>;
  /** Runs `flyball stop`, and resolves when the command has ended. */
  stop(agent: Agent): Promise<void>;
};

/** Starts an etcd with its data under `folder`, and one replica. Both exit with this process. */
export async function startFlyball(folder: string): Promise<Flyball> {
  const etcd = await startEtcd(join(folder, 'etcd'));
  const replica = await startMember(
    FLYBALL,
    [
      ...['control', '--policies', POLICIES, '--etcd', etcd.url],
      ...['--actor', 'demo', '--listen', '127.0.0.1:0', '--health', '127.0.0.1:0'],
    ],
    /(127\.0\.0\.1:\d+).*metrics on (\S+)\/metrics/,
  );
  const [, address = '', healthUrl = ''] = replica.said;
  return {
    startSidecar: async (agent, { openai, database }) => {
      const { said } = await startMember(
        FLYBALL,
        [
          ...[
            'serve',
            '--control',
            `http://${address}`,
            '--pod',
            agent,
            '--agents',
            agent,
            '--label',
            `app=${agent}`,
          ],
          ...['--upstream', `openai=${openai}`, '--upstream', `database=${database}`],
          ...['--port', '0', '--health-port', '0'],
        ],
        /listening on (\S+),/,
      );
      return { openai: `${said[1]}/@${agent}/openai/v1`, database: `${said[1]}/@${agent}/upstream/database` };
    },
    stop: async (agent) => {
      await promisify(execFile)(FLYBALL, [
        'stop',
        '--agent',
        agent,
        '--reason',
        'it loops',
        '--control',
        healthUrl,
      ]);
    },
  };
}
