// How an agent finds the sidecar for Bedrock: under `flyball run`, and in a pod.

import { describe, expect, it, onTestFinished } from 'vitest';
import { describeUnclearProviders, overriddenProviders } from '../../../../cli/serve/environment.ts';
import { injectSidecar } from '../../../../operator/inject/injection.ts';
import type { Pod } from '../../../../operator/inject/pod.ts';
import { flyball, runWords } from '../../../cli/flyball.ts';
import { createFolder } from '../../../folder.ts';
import { environmentOf, patched } from '../../../operator/inject/kubelet.ts';
import { injectionSettings, PLACE } from '../../../operator/inject/settings.ts';
import { policyOf } from '../../governed.ts';
import { BOTO3_AGENT } from './boto3.ts';
import { awsEnvironment, CLAUDE, ROOMY } from './governed-bedrock.ts';
import { startBedrock } from './mock/bedrock.ts';
import { AGENT_KEYS } from './mock/signature.ts';

const ENDPOINT = 'https://bedrock-runtime.eu-west-1.amazonaws.com';
const OWN = {
  AWS_ENDPOINT_URL_BEDROCK_RUNTIME: ENDPOINT,
  AWS_BEARER_TOKEN_BEDROCK: 'key',
  AWS_REGION: 'eu-west-1',
};

it('boto3 under flyball run is signed for and metered, with keys from a profile', async () => {
  const mock = await startBedrock();
  const keys = `[default]\naws_access_key_id=${AGENT_KEYS.accessKeyId}\naws_secret_access_key=${AGENT_KEYS.secretAccessKey}\n`;
  const folder = createFolder({ 'policy.yaml': policyOf([ROOMY]), keys });
  onTestFinished(() => mock.close().finally(folder.remove));
  const actions = ['converse', 'converse_stream', 'invoke_model', 'invoke_model_with_response_stream'];
  const model = `arn:aws:bedrock:eu-west-1:123456789012:inference-profile/${CLAUDE}`;
  const flags = ['--upstream', `bedrock=bedrock+${mock.url}`, '--summary', 'json'];
  const command = [...BOTO3_AGENT, ...actions.map((action) => `${action}:${model}`)];
  // If the variable were not overridden, the calls would reach the mock unmetered.
  const env = {
    ...awsEnvironment({}),
    AWS_SHARED_CREDENTIALS_FILE: folder.pathOf('keys'),
    AWS_ENDPOINT_URL: mock.url,
  };
  const { err } = await flyball(runWords(folder.pathOf('policy.yaml'), flags, command), { env });
  const inputTokens = mock.calls.reduce(
    (sum, { tokens }) => sum + tokens.input + tokens.cacheRead + tokens.cacheWrite,
    0,
  );
  expect(JSON.parse(/\{"exitCode".*$/m.exec(err)?.[0] ?? err)).toMatchObject({
    exitCode: 0,
    usage: [{ upstream: 'bedrock', subject: CLAUDE, admitted: 4, inputTokens, outputTokens: 28 }],
  });
});

it('a command keeps its variables for Bedrock unless the user names that API', () => {
  for (const named of [undefined, new Map([['bedrock', new URL(ENDPOINT)]])])
    expect(overriddenProviders(OWN, named).map(({ name }) => name)).not.toContain('bedrock');
});

it('a command that shows that it uses Bedrock is warned that it is not governed', () => {
  expect(describeUnclearProviders({ CLAUDE_CODE_USE_BEDROCK: '1' })).toMatch(
    /not governed: .* bedrock=bedrock\+URL\n$/,
  );
  expect(describeUnclearProviders({ AWS_REGION: 'eu-west-1' })).toBe('');
});

describe('a pod', () => {
  const DATA = { 'secret/aws': { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' } };

  function inject(annotations: Record<string, string>) {
    const env = Object.entries(OWN).map(([name, value]) => ({ name, value }));
    const container = { name: 'agent', env, envFrom: [{ secretRef: { name: 'aws' } }] };
    const pod: Pod = { metadata: { annotations }, spec: { containers: [container] } };
    const injection = injectSidecar(pod, PLACE, injectionSettings());
    const { spec } = patched(pod, injection.kind === 'injected' ? injection.patch : []);
    return [...spec.containers, ...(spec.initContainers ?? [])].map((each) => environmentOf(each, DATA));
  }

  it('keeps its variables and its keys to itself unless it names that API', () => {
    const [agent, sidecar] = inject({});
    expect(agent).toMatchObject(OWN);
    expect(Object.values(sidecar ?? { none: 'secret' })).not.toContain('secret');
  });

  it('that names it is led to the sidecar, which gets its keys', () => {
    const [agent, sidecar] = inject({
      'flyball.dev/upstreams': `bedrock=bedrock+${ENDPOINT}`,
      'flyball.dev/aws-signing': 'any',
    });
    const led = expect.stringMatching(/^http:\/\/127\.0\.0\.1:15580\/.*\/bedrock$/);
    expect(agent).toMatchObject({ AWS_ENDPOINT_URL_BEDROCK_RUNTIME: led, ANTHROPIC_BEDROCK_BASE_URL: led });
    expect(sidecar).toMatchObject({ FLYBALL_1_AWS_SECRET_ACCESS_KEY: 'secret', FLYBALL_AWS_SIGNING: 'any' });
  });
});
