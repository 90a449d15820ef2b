import { AnthropicBedrock } from '@anthropic-ai/bedrock-sdk';
import { InvokeModelWithBidirectionalStreamCommand } from '@aws-sdk/client-bedrock-runtime';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { KEY_PLACEHOLDER } from '../../../../lib/agent-env/key-placeholder.ts';
import type { OutgoingRequest } from '../../../../sidecar/transport/http1/dispatcher.ts';
import { AwsSigner } from '../../../../sidecar/upstream/aws/aws-signer.ts';
import { hashBody, readSignature, sign, toSigningTime } from '../../../../sidecar/upstream/aws/signature.ts';
import { createFolder } from '../../../folder.ts';
import { sendCall } from '../../../send-call.ts';
import { awsEnvironment, converse, governBedrock, HELLO } from './governed-bedrock.ts';
import { AGENT_KEYS, REGION, ROLE_KEYS } from './mock/signature.ts';

const callersAt = ({ calls }: { calls: readonly { caller: string }[] }) => calls.map(({ caller }) => caller);
const refusal = (words: string) => ({
  name: 'UnrecognizedClientException',
  message: expect.stringContaining(words),
});

describe('the mock', () => {
  it('accepts SDK signatures, and rejects a wrong secret or an invalid conversation', async () => {
    const { mock } = await governBedrock();
    const ask = (awsSecretKey: string, body: object) =>
      new AnthropicBedrock({ baseURL: mock.url, awsAccessKey: AGENT_KEYS.accessKeyId, awsSecretKey }).post(
        '/model/a.b%3A0/converse',
        { body },
      );
    await ask(AGENT_KEYS.secretAccessKey, HELLO);
    await expect(ask('another', HELLO)).rejects.toThrow('does not match');
    const twice = { messages: [...HELLO.messages, ...HELLO.messages] };
    await expect(ask(AGENT_KEYS.secretAccessKey, twice)).rejects.toThrow('must alternate');
    expect(callersAt(mock)).toEqual([AGENT_KEYS.accessKeyId]);
  });
});

describe('with the default signing mode', () => {
  it('re-signs a large body with the original keys and session token from environment variables', async () => {
    const { client, mock } = await governBedrock({ env: awsEnvironment(ROLE_KEYS) });
    const long = { ...HELLO, system: [{ text: 'word '.repeat(200_000) }] };
    await converse(client({ credentials: { ...ROLE_KEYS } }), long, true);
    expect(callersAt(mock)).toEqual([ROLE_KEYS.accessKeyId]);
  });

  it('re-signs a call with the original keys from a profile', async () => {
    const { accessKeyId, secretAccessKey } = AGENT_KEYS;
    const folder = createFolder({
      keys: `[default]\naws_access_key_id=${accessKeyId}\naws_secret_access_key=${secretAccessKey}\n`,
    });
    const env = { ...awsEnvironment({}), AWS_SHARED_CREDENTIALS_FILE: folder.pathOf('keys') };
    const { client, mock } = await governBedrock({ env });
    await converse(client(), HELLO, false).finally(folder.remove);
    expect(callersAt(mock)).toEqual([accessKeyId]);
  });

  it("re-signs a call with the agent container's keys, not the sidecar's role", async () => {
    const env = {
      ...awsEnvironment(ROLE_KEYS),
      FLYBALL_1_AWS_ACCESS_KEY_ID: AGENT_KEYS.accessKeyId,
      FLYBALL_1_AWS_SECRET_ACCESS_KEY: AGENT_KEYS.secretAccessKey,
    };
    const { client, mock } = await governBedrock({ env, settings: { containers: 1 } });
    await converse(client(), HELLO, false);
    expect(callersAt(mock)).toEqual([AGENT_KEYS.accessKeyId]);
  });

  it.each([
    ['other keys', { credentials: { ...ROLE_KEYS } }, '--aws-signing any'],
    [
      'the right key id but a wrong secret',
      { credentials: { ...AGENT_KEYS, secretAccessKey: 'another' } },
      'is incorrect',
    ],
    ['an old signature', { systemClockOffset: -20 * 60_000, maxAttempts: 1 }, 'older than 15 minutes'],
  ])('denies a call signed with %s, and explains why', async (_, config, words) => {
    const { client, mock } = await governBedrock();
    await expect(converse(client(config), HELLO, false)).rejects.toMatchObject(refusal(words));
    expect(mock.calls).toEqual([]);
  });

  it('denies a body that was changed after signing', async () => {
    const { client, mock } = await governBedrock();
    const changing = client();
    changing.middlewareStack.add(
      (next) => (args) => {
        const request = args.request as { body: string | Uint8Array };
        request.body = Buffer.from(request.body).toString().replace('hello', 'HELLO');
        return next(args);
      },
      { step: 'deserialize' },
    );
    await expect(converse(changing, HELLO, false)).rejects.toMatchObject(refusal('is incorrect'));
    expect(mock.calls).toEqual([]);
  });
});

describe('with --aws-signing any', () => {
  const any = { env: awsEnvironment(ROLE_KEYS), settings: { awsSigning: 'any' } } as const;

  it("a call with dummy keys is signed with the sidecar's credentials", async () => {
    const { client, mock } = await governBedrock(any);
    await converse(client({ credentials: { accessKeyId: 'dummy', secretAccessKey: 'dummy' } }), HELLO, false);
    expect(callersAt(mock)).toEqual([ROLE_KEYS.accessKeyId]);
  });

  it.each([{}, { authorization: 'Bearer wrong' }])(
    'a call with the headers %o is not signed',
    async (headers) => {
      const { endpoint } = await governBedrock(any);
      const response = await sendCall(`${endpoint}/model/a.b/converse`, '{}', headers);
      expect(response.headers.get('x-amzn-errortype')).toBe('InvalidSignatureException');
    },
  );

  it('a signature for another service is denied', async () => {
    const { endpoint } = await governBedrock(any);
    const headers = {
      authorization: `AWS4-HMAC-SHA256 Credential=a/20260101/eu-west-1/s3/aws4_request, SignedHeaders=host, Signature=${'0'.repeat(64)}`,
      'x-amz-date': '20260101T000000Z',
    };
    expect((await fetch(`${endpoint}/async-invoke`, { headers })).status).toBe(401);
  });
});

it.each(['verified', 'any'] as const)('reports missing sidecar credentials (%s)', async (awsSigning) => {
  const { client } = await governBedrock({ env: awsEnvironment({}), settings: { awsSigning } });
  await expect(converse(client(), HELLO, false)).rejects.toMatchObject(refusal('has no AWS credentials'));
});

it('a call that is signed for another region is not sent', async () => {
  // The name ends in .localhost, and the port has no listener.
  const url = Object.assign(new URL('http://bedrock-runtime.us-east-1.localhost:1'), { api: 'bedrock' });
  const { client } = await governBedrock({ settings: { upstreams: new Map([['bedrock', url]]) } });
  await expect(converse(client(), HELLO, false)).rejects.toMatchObject(
    refusal('a region other than us-east-1'),
  );
});

it('a body that is too large to sign is denied, with the reason', async () => {
  const { client, mock } = await governBedrock({ settings: { maxBody: 100_000 } });
  const long = { ...HELLO, system: [{ text: 'word '.repeat(200_000) }] };
  await expect(converse(client(), long, false)).rejects.toThrow('the sidecar cannot sign it');
  expect(mock.calls).toEqual([]);
});

it('a bidirectional stream is denied immediately, with the reason', async () => {
  const { client } = await governBedrock();
  const body = (async function* () {
    yield { chunk: { bytes: Buffer.from('{}') } };
  })();
  const command = new InvokeModelWithBidirectionalStreamCommand({ modelId: 'amazon.nova-sonic-v1:0', body });
  await expect(client().send(command)).rejects.toThrow('use the Bedrock endpoint directly');
});

it("replaces the placeholder with the sidecar's API key", async () => {
  const folder = createFolder({ key: 'bedrock-api-key-of-the-test' });
  const { client, mock } = await governBedrock({
    settings: { providerKeys: new Map([['bedrock', folder.pathOf('key')]]) },
  });
  const bearer = client({ token: { token: KEY_PLACEHOLDER }, authSchemePreference: ['httpBearerAuth'] });
  await converse(bearer, HELLO, true).finally(folder.remove);
  expect(callersAt(mock)).toEqual(['api-key']);
});

it.each([
  ['bedrock-runtime.eu-west-1.amazonaws.com', 'bedrock'],
  ['vpce-1.bedrock-runtime.eu-west-1.vpce.amazonaws.com', 'bedrock'],
  ['bedrock-mantle.eu-west-1.api.aws', 'bedrock-mantle'],
])('a call signed for Mantle and sent to %s is re-signed for the %s service', async (host, service) => {
  for (const [name, value] of Object.entries(awsEnvironment())) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const body = Buffer.from('{}');
  const head = { method: 'POST', target: '/openai/v1/responses', fields: ['host', 'sidecar'] };
  const scope = { region: REGION, service: 'bedrock-mantle', headerNames: ['host'] };
  const parts = { ...head, host: 'sidecar', bodyHash: await hashBody(body) };
  const fields = [...head.fields, ...sign(parts, scope, AGENT_KEYS, toSigningTime(Date.now()))];
  const sent = Promise.withResolvers<OutgoingRequest>();
  // Nothing is sent to that host.
  const upstream = { origin: `https://${host}`, dispatcher: { dispatch: sent.resolve } };
  const signer = new AwsSigner({ awsSigning: 'verified', containers: 0 });
  const result = await signer.admit({ ...head, fields } as never, body, upstream as never);
  if (result.kind === 'refused') throw new Error(result.problem);
  result.upstream.dispatcher.dispatch({ ...head, body } as never, { onError: sent.reject } as never);
  expect(readSignature((await sent.promise).fields)).toMatchObject({ service });
});
