// The bundled sidecar obtains a pod's role from a mock of each credential service.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { BedrockRuntimeClient } from '@aws-sdk/client-bedrock-runtime';
import { expect, it, onTestFinished } from 'vitest';
import { startServe } from '../../../cli/flyball.ts';
import { createFolder } from '../../../folder.ts';
import { policyOf } from '../../governed.ts';
import { awsEnvironment, converse, HELLO, ROOMY } from './governed-bedrock.ts';
import { startBedrock } from './mock/bedrock.ts';
import { REGION, ROLE_KEYS } from './mock/signature.ts';

const TOKEN = 'token-of-the-service-account';
const { accessKeyId, secretAccessKey, sessionToken } = ROLE_KEYS;
const EXPIRATION = '2999-01-01T00:00:00Z';

const OF_AGENT = JSON.stringify({
  AccessKeyId: accessKeyId,
  SecretAccessKey: secretAccessKey,
  Token: sessionToken,
  Expiration: EXPIRATION,
});
const OF_STS = `<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
<AccessKeyId>${accessKeyId}</AccessKeyId><SecretAccessKey>${secretAccessKey}</SecretAccessKey>
<SessionToken>${sessionToken}</SessionToken><Expiration>${EXPIRATION}</Expiration>
</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`;

/** The environment variables that EKS sets in a container, for each credential service. */
const WAYS: Record<string, (url: string, file: string) => NodeJS.ProcessEnv> = {
  IRSA: (url, file) => ({
    AWS_ROLE_ARN: 'arn:aws:iam::123456789012:role/agent',
    AWS_WEB_IDENTITY_TOKEN_FILE: file,
    AWS_ENDPOINT_URL_STS: url,
  }),
  'Pod Identity': (url, file) => ({
    AWS_CONTAINER_CREDENTIALS_FULL_URI: `${url}/v1/credentials`,
    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file,
  }),
};

it.each(Object.entries(WAYS))(
  'calls are signed with the role from %s, which is fetched once',
  async (_, variables) => {
    let fetched = 0;
    const issuer = createServer(async (request, response) => {
      const isSts = (await text(request)).includes(`WebIdentityToken=${TOKEN}`);
      fetched += 1;
      response
        .writeHead(isSts || request.headers.authorization === TOKEN ? 200 : 403)
        .end(isSts ? OF_STS : OF_AGENT);
    });
    await once(issuer.listen(0, '127.0.0.1'), 'listening');
    const mock = await startBedrock();
    const folder = createFolder({ 'policy.yaml': policyOf([ROOMY]), token: TOKEN });
    const serve = await startServe(
      [
        '--policies',
        folder.pathOf('policy.yaml'),
        '--upstream',
        `bedrock=bedrock+${mock.url}`,
        '--aws-signing',
        'any',
      ],
      {
        ...awsEnvironment({}),
        ...variables(`http://127.0.0.1:${(issuer.address() as AddressInfo).port}`, folder.pathOf('token')),
      },
    );
    onTestFinished(async () => {
      serve.process.kill();
      await Promise.all([serve.finished, mock.close(), once(issuer.close(), 'close')]);
      folder.remove();
    });
    const credentials = { accessKeyId: 'dummy', secretAccessKey: 'dummy' };
    const client = new BedrockRuntimeClient({
      region: REGION,
      endpoint: `${serve.url}/bedrock`,
      credentials,
    });
    for (const isStream of [false, true]) await converse(client, HELLO, isStream);
    expect([mock.calls.map(({ caller }) => caller), fetched]).toEqual([[accessKeyId, accessKeyId], 1]);
  },
);
