// The state folder, policies and shell startup files of a user of version 0.6.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { usage } from '../../../cli/history/usage.ts';
import { flyball } from '../../cli/flyball.ts';
import { invoke } from '../../cli/invoke.ts';
import { PLAIN, post, start } from '../../sidecar/steps/model-tools/forms.ts';
import { startPlanProvider } from '../../sidecar/steps/subscriptions/plan-provider.ts';
import { folderOf } from '../../temporary-folder.ts';
import { useVirtualTime } from '../../time/virtual-time.ts';
import { copyState, EXPECTED, OPENED_MS, readSample, samplePath } from './sample.ts';

const PACKAGE = join(import.meta.dirname, '../../..');
const CEILING =
  '{apiVersion: flyball.dev/v1alpha1, kind: RateLimitPolicy, metadata: {name: plan}, spec: {planCeilingPercent: 70}}';

it('the usage history and the tool coverage are unchanged', async () => {
  const { env } = copyState('user-state');
  // The output lists only the plan windows that have not ended.
  vi.setSystemTime(OPENED_MS);
  const { out } = await invoke(usage, ['--period', '2027', '--by', 'agent', '--json'], env).finally(() =>
    vi.useRealTimers(),
  );
  expect(JSON.parse(out)).toMatchObject(EXPECTED.userState.usage);
  const { err } = await flyball(['doctor', '--agent', 'coder', '--port', '0', '--health-port', '0'], { env });
  expect(err).toMatch(/tool coverage of coder:\n.*DeleteFiles.*Bash.*\n.*Push.*git_push.*Bash/);
});

it('the policies are valid', async () => {
  expect(await flyball(['check', samplePath('policies')])).toMatchObject({ code: 0 });
});

it('the scripts that startup files load exist, and their lines can be removed', async () => {
  const linesOf = (shell: string): string =>
    Object.entries(EXPECTED.startupFiles)
      .flatMap(([name, line]) => (name.startsWith(shell) ? line.replaceAll('PACKAGE', PACKAGE) : []))
      .join('');
  const scripts = (linesOf('').match(/(?<=-r ')[^']+/g) ?? []).filter((script) => existsSync(script));
  expect(scripts).toHaveLength(4);
  const fish = '.config/fish/conf.d/flyball.fish';
  const home = folderOf({ '.bashrc': `umask 077\n${linesOf('bash')}`, [fish]: linesOf('fish') });
  const env = { HOME: home.path, XDG_CONFIG_HOME: home.pathOf('.config'), ZDOTDIR: home.path };
  expect(await flyball(['always-on', 'off', '--shell-only'], { env })).toMatchObject({ code: 0 });
  expect(readFileSync(home.pathOf('.bashrc'), 'utf8')).toBe('umask 077\n');
  expect(existsSync(home.pathOf(fish))).toBe(false);
});

describe('a sidecar', () => {
  useVirtualTime(OPENED_MS);

  async function startOnSample(policies: string, agent: string) {
    const provider = await startPlanProvider({});
    const governed = await start({
      policies,
      workload: { agent },
      settings: { state: copyState('user-state').state, prices: samplePath('prices.json') },
      parts: { upstreams: new Map(['anthropic', 'openai'].map((name) => [name, new URL(provider.url)])) },
    });
    return { governed, provider };
  }

  it('keeps the later note of a conversation, and does not bring back the removed one', async () => {
    const { sent, forwarded } = EXPECTED.userState.note;
    const { governed, provider } = await startOnSample(readSample('notes.yaml'), 'worker');
    const next = [
      { role: 'assistant', content: 'ok' },
      { role: 'user', content: 'Go on.' },
    ];
    const body = { model: 'house-model', max_tokens: 20, messages: [...sent, ...next] };
    expect((await post(governed, PLAIN.chat, body)).status).toBe(200);
    expect(JSON.parse(provider.bodies.join()).messages.slice(0, sent.length)).toEqual(forwarded);
  });

  it('denies a call above the plan ceiling on an old reading, because a probe has just failed', async () => {
    const { governed, provider } = await startOnSample(CEILING, 'subscriber');
    const headers = { authorization: 'Bearer sk-ant-oat01-ann' };
    const response = await post(governed, PLAIN.anthropic, {}, { headers });
    expect([response.headers.get('flyball-reason'), provider.bodies]).toEqual(['PLAN_CEILING_REACHED', []]);
  });
});
