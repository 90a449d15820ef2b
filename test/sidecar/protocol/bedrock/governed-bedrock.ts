// A real sidecar in front of the mock of Bedrock, and the AWS SDK for JavaScript with its default transport, HTTP/2.

import {
  BedrockRuntimeClient,
  type BedrockRuntimeClientConfig,
  ConverseCommand,
  type ConverseCommandInput,
  ConverseStreamCommand,
  InvokeModelCommand,
  InvokeModelWithResponseStreamCommand,
} from '@aws-sdk/client-bedrock-runtime';
import { onTestFinished, vi } from 'vitest';
import type { Log } from '../../../../lib/runtime/log.ts';
import type { SidecarSettings } from '../../../../sidecar/settings/settings.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { type MockBedrock, startBedrock } from './mock/bedrock.ts';
import { AGENT_KEYS, REGION } from './mock/signature.ts';

export const CLAUDE = 'eu.anthropic.claude-sonnet-4-5-20250929-v1:0';
export const HELLO = { modelId: CLAUDE, messages: [{ role: 'user' as const, content: [{ text: 'hello' }] }] };
export const ROOMY = '{name: tokens, unit: TotalTokens, rates: [{limit: 100M, window: 1h}]}';

/** The headers of a client with dummy keys, for `--aws-signing any`. */
export const SIGNED = {
  authorization: `AWS4-HMAC-SHA256 Credential=dummy/20260101/${REGION}/bedrock/aws4_request, SignedHeaders=host, Signature=${'0'.repeat(64)}`,
  'x-amz-date': '20260101T000000Z',
};

/** An environment in which the credential chain finds only these keys, and the metadata service is disabled. */
export function awsEnvironment(keys: Partial<typeof AGENT_KEYS> & { sessionToken?: string } = AGENT_KEYS) {
  return {
    ...Object.fromEntries(
      Object.keys(process.env).flatMap((name) => (name.startsWith('AWS_') ? [[name, undefined]] : [])),
    ),
    AWS_ACCESS_KEY_ID: keys.accessKeyId,
    AWS_SECRET_ACCESS_KEY: keys.secretAccessKey,
    AWS_SESSION_TOKEN: keys.sessionToken,
    AWS_REGION: REGION,
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_DEFAULT_REGION: REGION,
    AWS_CONFIG_FILE: '/dev/null',
    AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  };
}

export type GovernedBedrock = {
  readonly mock: MockBedrock;
  readonly governed: Governed;
  /** The base URL for an SDK. */
  readonly endpoint: string;
  client(config?: BedrockRuntimeClientConfig): BedrockRuntimeClient;
};

type Options = {
  readonly policies?: string;
  readonly settings?: Partial<SidecarSettings>;
  readonly log?: Log;
  /** The sidecar's environment variables. */
  readonly env?: Readonly<Record<string, string | undefined>>;
};

/** Everything is stopped when the test ends. */
export async function governBedrock(options: Options = {}): Promise<GovernedBedrock> {
  for (const [name, value] of Object.entries(options.env ?? awsEnvironment())) vi.stubEnv(name, value);
  const mock = await startBedrock();
  const at = (api: string, path = '') => [api, Object.assign(new URL(mock.url + path), { api })] as const;
  const governed = await startGoverned({
    policies: options.policies ?? policyOf([ROOMY]),
    ...(options.log && { log: options.log }),
    settings: {
      upstreams: new Map([
        at('bedrock'),
        at('bedrock-openai', '/openai/v1'),
        at('bedrock-anthropic', '/anthropic'),
      ]),
      ...options.settings,
    },
  });
  onTestFinished(async () => {
    await governed.close();
    await mock.close();
    vi.unstubAllEnvs();
  });
  const endpoint = `${governed.url}/bedrock`;
  const client = (config: BedrockRuntimeClientConfig = {}) =>
    new BedrockRuntimeClient({ region: REGION, endpoint, credentials: { ...AGENT_KEYS }, ...config });
  return { mock, governed, endpoint, client };
}

/** Calls Converse and returns a list: the plain response, or the stream's events. */
export async function converse(
  client: BedrockRuntimeClient,
  input: ConverseCommandInput,
  isStream: boolean,
): Promise<object[]> {
  if (!isStream) return [await client.send(new ConverseCommand(input))];
  return collect((await client.send(new ConverseStreamCommand(input))).stream);
}

/** Like `converse`, for InvokeModel. */
export async function invoke(
  client: BedrockRuntimeClient,
  { modelId, ...fields }: { readonly modelId: string } & Record<string, unknown>,
  isStream: boolean,
): Promise<object[]> {
  const input = { modelId, body: JSON.stringify(fields) };
  const parse = (bytes: Uint8Array | undefined) => JSON.parse(Buffer.from(bytes ?? []).toString());
  if (!isStream) return [parse((await client.send(new InvokeModelCommand(input))).body)];
  const { body } = await client.send(new InvokeModelWithResponseStreamCommand(input));
  return (await collect(body)).map(({ chunk }) => parse(chunk?.bytes));
}

async function collect<Event>(events: AsyncIterable<Event> | undefined): Promise<Event[]> {
  const all: Event[] = [];
  for await (const event of events ?? []) all.push(event);
  return all;
}
