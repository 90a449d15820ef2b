// How an agent finds the sidecar for Bedrock: under `flyball run`, and in a pod.

import { describe, expect, it, onTestFinished } from 'vitest';
import {
  describeUnclearProviders,
  governedEnvironment,
  joinedProviders,
  overriddenProviders,
} from '../../../../cli/local-sidecar/environment.ts';
import { injectSidecar } from '../../../../operator/inject/injection.ts';
import type { Pod } from '../../../../operator/inject/pod.ts';
import { flyball, runWords } from '../../../cli/flyball.ts';
import { createFolder } from '../../../folder.ts';
import { environmentOf, patched } from '../../../operator/inject/kubelet.ts';
import { injectionSettings, PLACE } from '../../../operator/inject/settings.ts';
import { DEAD_UPSTREAM, policyOf } from '../../governed.ts';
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

it("boto3 calls under flyball run are signed with a profile's keys and metered", async () => {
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

it('boto3 is metered without a flag if its endpoint and keys are in environment variables', async () => {
  const mock = await startBedrock();
  const folder = createFolder({ 'policy.yaml': policyOf([ROOMY]) });
  onTestFinished(() => mock.close().finally(folder.remove));
  const env = {
    ...awsEnvironment(),
    AWS_ENDPOINT_URL_BEDROCK_RUNTIME: mock.url,
    AWS_CA_BUNDLE: 'unused.pem',
  };
  const words = runWords(
    folder.pathOf('policy.yaml'),
    ['--summary', 'json'],
    [...BOTO3_AGENT, `converse:${CLAUDE}`],
  );
  const { err } = await flyball(words, { env });
  expect(JSON.parse(/\{"exitCode".*$/m.exec(err)?.[0] ?? err)).toMatchObject({
    usage: [{ upstream: 'bedrock', admitted: 1, outputTokens: 7 }],
  });
  expect(err).not.toContain('not governed');
});

describe('flyball run', () => {
  const CALL = [process.execPath, '-e', 'fetch(process.env.FLYBALL_URL + "/upstream/s3/a")'];
  const NO_AWS = Object.fromEntries(Object.keys(awsEnvironment()).map((name) => [name, undefined]));
  const HINT =
    'flyball: if the command calls Amazon Bedrock, specify the endpoint with --upstream bedrock=bedrock+';

  it.each([
    ['suggested with keys and a region', { env: awsEnvironment(), url: ENDPOINT }],
    ['suggested with AWS settings in the home folder', { files: { '.aws': '' }, url: 'URL' }],
    [
      'suggested with the global AWS endpoint',
      { env: { ...awsEnvironment(), AWS_ENDPOINT_URL: 'http://127.0.0.1:9/' }, url: 'http://127.0.0.1:9' },
    ],
    [
      'suggested without an endpoint that contains a password',
      { env: { ...awsEnvironment(), AWS_ENDPOINT_URL: 'http://a:b@127.0.0.1:9' }, url: 'URL' },
    ],
    ['not suggested without AWS settings', {}],
    ['not suggested if a call was governed', { env: awsEnvironment(), command: CALL }],
    ['not suggested if Bedrock is configured', { env: awsEnvironment(), upstream: 'us=bedrock+' }],
  ])(
    'suggests the Bedrock flag on exit only when it is relevant: %s',
    async (_, given: {
      env?: object;
      files?: object;
      url?: string;
      command?: string[];
      upstream?: string;
    }) => {
      const { upstream = 's3=', command = ['true'], url } = given;
      const folder = createFolder({ 'policy.yaml': policyOf([ROOMY]), ...given.files });
      onTestFinished(folder.remove);
      const words = runWords(folder.pathOf('policy.yaml'), ['--upstream', upstream + DEAD_UPSTREAM], command);
      const { err } = await flyball(words, { env: { ...NO_AWS, HOME: folder.pathOf(''), ...given.env } });
      expect(err.match(/.*Bedrock.*/)?.[0]).toBe(
        url && `${HINT}${url}; with a role or SSO, add --aws-signing any`,
      );
    },
  );
});

const BASE = 'http://127.0.0.1:15580/@a';
const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };

/** Returns the Bedrock environment variables that `flyball run` overrides. */
function changed(env: NodeJS.ProcessEnv, providers = overriddenProviders(env)) {
  const all = Object.entries(governedEnvironment(env, BASE, providers));
  return Object.fromEntries(all.filter(([name, value]) => name.includes('BEDROCK') && value !== env[name]));
}

it.each([
  ['AWS_ENDPOINT_URL_BEDROCK_RUNTIME', '/bedrock'],
  ['ANTHROPIC_BEDROCK_BASE_URL', '/bedrock'],
  ['AWS_BEDROCK_BASE_URL', '/bedrock-openai/v1'],
  ['ANTHROPIC_BEDROCK_MANTLE_BASE_URL', '/bedrock-anthropic'],
])('overrides %s, and no other endpoint variable, when an API key or AWS keys are set', (variable, path) => {
  for (const keys of [KEYS, { AWS_BEARER_TOKEN_BEDROCK: 'key' }]) {
    const env = { [variable]: ENDPOINT, ...keys };
    expect(changed(env)).toEqual({ [variable]: BASE + path });
    expect(describeUnclearProviders(env)).toBe('');
  }
});

const AT = { AWS_ENDPOINT_URL_BEDROCK_RUNTIME: ENDPOINT };
const FLAG = `--upstream bedrock=bedrock+${ENDPOINT}`;

it.each([
  ['its region may be in its code', { AWS_BEARER_TOKEN_BEDROCK: 'key', AWS_REGION: 'eu-west-1' }, FLAG],
  ['it has no region', { CLAUDE_CODE_USE_BEDROCK: '1' }, 'bedrock=bedrock+URL'],
  ['it may have a role', AT, `${FLAG}; with a role or SSO, add --aws-signing any`],
  ['its profile may override its keys', { ...AT, ...KEYS, AWS_PROFILE: 'sso' }, FLAG],
  ['it uses custom CAs', { ...OWN, AWS_CA_BUNDLE: 'ca.pem' }, '--upstream-ca'],
  [
    'its endpoints differ',
    { ...OWN, ANTHROPIC_BEDROCK_BASE_URL: 'https://other.test' },
    'different addresses',
  ],
])("warns and leaves the command's variables unchanged if %s", (_, env, fix) => {
  expect(changed(env)).toEqual({});
  expect(describeUnclearProviders(env)).toMatch(
    /^flyball: warning: calls to bedrock are not governed: .*\n$/,
  );
  expect(describeUnclearProviders(env)).toContain(fix);
});

it('warns that Claude Code is not governed when only the AWS SDK endpoint variable is set', () => {
  expect(describeUnclearProviders({ ...OWN, CLAUDE_CODE_USE_BEDROCK: '1' })).toMatch(
    /Claude Code.* not governed/,
  );
});

it('does not assume that a command uses Bedrock just because AWS keys are set', () => {
  expect(describeUnclearProviders({ ...KEYS, AWS_REGION: 'eu-west-1' })).toBe('');
});

it("leaves the command's variables unchanged if a plain upstream is named bedrock", () => {
  expect(changed(OWN, overriddenProviders(OWN, new Map([['bedrock', new URL(ENDPOINT)]])))).toEqual({});
});

it("routes a command through an existing sidecar only if an API key is set, since that sidecar may lack the command's AWS keys", () => {
  expect(changed(OWN, joinedProviders(OWN))).toEqual({ AWS_ENDPOINT_URL_BEDROCK_RUNTIME: `${BASE}/bedrock` });
  expect(changed({ ...AT, ...KEYS }, joinedProviders({ ...AT, ...KEYS }))).toEqual({});
  expect(describeUnclearProviders({ ...AT, ...KEYS }, undefined, 'joined')).toContain(
    `flyball serve with ${FLAG}`,
  );
});

describe('a pod', () => {
  const DATA = { 'secret/aws': { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' } };

  function inject(annotations: Record<string, string>, own: Record<string, string> = AT) {
    const env = Object.entries(own).map(([name, value]) => ({ name, value }));
    const container = { name: 'agent', env, envFrom: [{ secretRef: { name: 'aws' } }] };
    const pod: Pod = { metadata: { annotations }, spec: { containers: [container] } };
    const injection = injectSidecar(pod, PLACE, injectionSettings());
    const { spec } = patched(pod, injection.kind === 'injected' ? injection.patch : []);
    return [...spec.containers, ...(spec.initContainers ?? [])].map((each) => environmentOf(each, DATA));
  }

  it('keeps its environment, and its keys are not copied to the sidecar, if the pod may have an IAM role', () => {
    const [agent, sidecar] = inject({});
    expect(agent).toMatchObject(AT);
    expect(Object.values(sidecar ?? { none: 'secret' })).not.toContain('secret');
  });

  it.each([OWN, { ...AT, ...KEYS }])(
    'is routed through the sidecar when both a Bedrock endpoint and a key are set: %o',
    (own) => {
      const [agent, sidecar] = inject({}, own);
      expect(agent?.AWS_ENDPOINT_URL_BEDROCK_RUNTIME).toMatch(
        /^http:\/\/127\.0\.0\.1:15580\/.*\/bedrock\.1$/,
      );
      expect(agent).not.toHaveProperty('ANTHROPIC_BEDROCK_BASE_URL');
      expect(sidecar).toMatchObject({
        FLYBALL_1_AWS_ENDPOINT_URL_BEDROCK_RUNTIME: ENDPOINT,
        FLYBALL_1_AWS_ACCESS_KEY_ID: 'id',
      });
    },
  );

  it('gets a warning if it appears to use Bedrock without being governed', () => {
    const warningsOf = (own: Record<string, string>) => {
      const env = Object.entries(own).map(([name, value]) => ({ name, value }));
      const injection = injectSidecar(
        { spec: { containers: [{ name: 'agent', env }] } },
        PLACE,
        injectionSettings(),
      );
      return injection.kind === 'injected' && injection.warnings;
    };
    expect(warningsOf(AT)).toEqual([
      expect.stringMatching(/to bedrock are not governed.* bedrock=bedrock\+URL/),
    ]);
    expect([warningsOf(OWN), warningsOf(KEYS)]).toEqual([[], []]);
  });

  it('is routed through the sidecar and shares its keys with the sidecar when Bedrock is declared as an upstream', () => {
    const [agent, sidecar] = inject({
      'flyball.dev/upstreams': `bedrock=bedrock+${ENDPOINT}`,
      'flyball.dev/aws-signing': 'any',
    });
    const led = expect.stringMatching(/^http:\/\/127\.0\.0\.1:15580\/.*\/bedrock$/);
    expect(agent).toMatchObject({ AWS_ENDPOINT_URL_BEDROCK_RUNTIME: led, ANTHROPIC_BEDROCK_BASE_URL: led });
    expect(sidecar).toMatchObject({ FLYBALL_1_AWS_SECRET_ACCESS_KEY: 'secret', FLYBALL_AWS_SIGNING: 'any' });
  });
});
