// A user's machine with always-on policies, whose runs the test makes calls through.

import { hash } from 'node:crypto';
import { onTestFinished } from 'vitest';
import { getView } from '../../../lib/admin/view-client.ts';
import { createFolder } from '../../folder.ts';
import { sendCall } from '../../send-call.ts';
import { pageAt } from '../../web/server/page-client.ts';
import { flyball, type Running, startFlyball } from '../flyball.ts';

/** Returns the flags of a run whose confirmation code is `code`. */
export function withCode(code: string): string[] {
  return ['--confirmation', `sha256:${hash('sha256', code)}`];
}

/** `variables` are added to the environment of every command. Everything ends with the test. */
export function createMachine(policy: string, variables: NodeJS.ProcessEnv) {
  const home = createFolder({ '.config/flyball/policies/limits.yaml': policy });
  const env = {
    HOME: home.path,
    XDG_STATE_HOME: home.pathOf('state'),
    FLYBALL_ALWAYS_ON: 'true',
    BROWSER: 'true',
    ...variables,
  };
  const started: Running[] = [];
  const start = (words: readonly string[], more = {}): Running => {
    const running = startFlyball(words, { env: { ...env, ...more }, keepsInput: true });
    started.push(running);
    return running;
  };
  onTestFinished(async () => {
    for (const { process } of started) process.kill('SIGTERM');
    await Promise.all(started.map(({ finished }) => finished));
    home.remove();
  });
  return {
    env,
    type: (line: string, input = '') => flyball(line.split(' '), { env, input }),
    /** Starts a run, which ends when its input does. */
    async run(agent: string, flags: readonly string[], more: NodeJS.ProcessEnv = {}) {
      const ports = ['--port', '0', '--health-port', '0', '--capture', 'off'];
      const command = ['sh', '-c', 'echo $FLYBALL_URL; exec cat'];
      const running = start(['run', '--agent', agent, ...ports, ...flags, '--', ...command], more);
      const url = (await running.printed('\n')).trim();
      const call = async (body: object = {}, headers: Record<string, string> = {}) => {
        const response = await sendCall(
          `${url}/anthropic/v1/messages`,
          { model: 'claude-haiku-4-5', max_tokens: 1, messages: [{ role: 'user', content: 'Hi' }], ...body },
          { 'x-api-key': 'k', ...headers },
        );
        const text = await response.text();
        // A run settles a call right after it responds, so its next response shows that other runs can see the cost.
        await getView(new URL(url), '/v1/limits');
        return { status: response.status, text };
      };
      return { ...running, call };
    },
    async openPage(timeZone?: string) {
      const running = start(['page']);
      const url = (await running.printed('/\n')).trim();
      return { ...pageAt(Number(new URL(url).port), timeZone), address: url, running };
    },
  };
}
