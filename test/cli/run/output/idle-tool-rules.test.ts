import { expect, it, onTestFinished } from 'vitest';
import { readPolicyFiles } from '../../../../cli/policy/policy-directory.ts';
import { describeIdleToolRules } from '../../../../cli/run/output/idle-tool-rules.ts';
import { createFolder } from '../../../folder.ts';
import { defaultSettings } from '../../../sidecar/defaults.ts';
import { DEAD_UPSTREAM, policyOf } from '../../../sidecar/governed.ts';

function limitAt(upstreams: string): string {
  return `{name: a, match: {upstreams: [${upstreams}]}, unit: Requests, rates: [{limit: 1, window: 1h}]}`;
}

async function warningsOf(policy: string, more: object = {}, env = {}): Promise<string> {
  const folder = createFolder({ 'policy.yaml': policy });
  onTestFinished(() => folder.remove());
  const load = await readPolicyFiles(folder.path);
  return describeIdleToolRules(
    load.kind === 'loaded' ? load.policies : [],
    {
      ...defaultSettings(),
      ...more,
    },
    [],
    env,
  );
}

it('warns only about upstreams that are referenced by a limit but not configured for the run', async () => {
  const upstreams = new Map([['mail', DEAD_UPSTREAM]]);
  expect(await warningsOf(policyOf([limitAt('mial, mail, "m*", gemini')]), { upstreams })).toMatch(
    /^[^\n]*limits\[0\]\.match\.upstreams contains "mial".*flyball mcp.*did you mean "mail"\?.*\n$/,
  );
});

it('does not warn about a ComputeSeconds limit if a model server counts towards it', async () => {
  const policy = policyOf(['{name: a, unit: ComputeSeconds, rates: [{limit: 1, window: 1h}]}']);
  const upstreams = new Map([['fast', Object.assign(new URL(DEAD_UPSTREAM), { api: 'vllm' })]]);
  expect(await warningsOf(policy)).toContain('has no effect');
  expect(await warningsOf(policy, { upstreams })).toBe('');
});

it.each([
  ['http://localhost:11434/v1', '--upstream openai=ollama+http://localhost:11434/v1 (or llamacpp+, vllm+)'],
  ['http://[::1]:8080/', '--upstream openai=llamacpp+http://[::1]:8080 (or ollama+, vllm+)'],
  ['https://gateway.example/v1', 'no tool server is configured with --upstream'],
])('suggests a fix when a ComputeSeconds limit counts nothing for %s', async (url, fix) => {
  const policy = policyOf(['{name: a, unit: ComputeSeconds, rates: [{limit: 1, window: 1h}]}']);
  const warnings = await warningsOf(policy, {}, { OPENAI_BASE_URL: url });
  expect(warnings.trimEnd().split('\n')).toEqual([expect.stringContaining(fix)]);
});

it.each([
  ['{upstreams: [ollama]}', /openai=ollama\+.*, and add openai to match\.upstreams;/],
  ['{upstreams: [mail]}', /^$/],
  ['{}', /^$/],
])(
  'when a tool server is configured, treats a ComputeSeconds limit as a model limit only if its `match` names a model server: %s',
  async (match, said) => {
    const policy = policyOf([
      `{name: a, match: ${match}, unit: ComputeSeconds, rates: [{limit: 1, window: 1h}]}`,
    ]);
    const upstreams = new Map([['mail', DEAD_UPSTREAM]]);
    expect(await warningsOf(policy, { upstreams }, { OPENAI_BASE_URL: 'http://127.0.0.1:11434/v1' })).toMatch(
      said,
    );
  },
);

it.each([
  [
    'ollama, vllm',
    /calls to the upstream openai, which uses the ollama API: add openai to match\.upstreams;/,
  ],
  ['ollama, openai', /^$/],
  ['vllm', /^$/],
])(
  'warns about a ComputeSeconds limit on [%s] only if the model server has a different upstream name',
  async (names, said) => {
    const limit = `{name: a, match: {upstreams: [${names}]}, unit: ComputeSeconds, rates: [{limit: 1, window: 1h}]}`;
    const upstreams = new Map([['openai', Object.assign(new URL(DEAD_UPSTREAM), { api: 'ollama' })]]);
    expect(await warningsOf(policyOf([limit]), { upstreams })).toMatch(said);
  },
);

it.each([{}, { grpcPort: 0 }])(
  'does not advertise tasks to stdio servers or gRPC callers: %j',
  async (settings) => {
    const warnings = await warningsOf(
      policyOf([limitAt('openai')], '  longRunning: [{tools: [a]}]'),
      settings,
    );
    expect(warnings).toContain(
      'spec.longRunning has no effect: no tool server is configured with --upstream',
    );
  },
);
