// Checks a request as AWS does, from "Create a signed AWS API request" in the IAM guide. It shares no code with the
// sidecar or with any SDK.

import { createHash, createHmac } from 'node:crypto';
import type { IncomingMessage } from 'node:http';

export const REGION = 'eu-west-1';
export const API_KEY = 'bedrock-api-key-of-the-test';

/** The identities that the mock knows. */
export const AGENT_KEYS = { accessKeyId: 'AKIDAGENT', secretAccessKey: 'secret-of-the-agent' };
export const ROLE_KEYS = {
  accessKeyId: 'ASIAROLE',
  secretAccessKey: 'secret-of-the-role',
  sessionToken: 'token/of+role',
};

const FORM = /^AWS4-HMAC-SHA256 Credential=(\w+)\/([^,]+), ?SignedHeaders=([^,]+), ?Signature=(\w+)$/;

const SCOPE = new RegExp(`/${REGION}/(?:bedrock|aws-external-anthropic)`);

/** The authenticated caller: an access key id or `api-key`. Undefined if authentication fails. */
export function callerOf({ method, url = '', headers }: IncomingMessage, body: Buffer): string | undefined {
  if (headers.authorization === `Bearer ${API_KEY}`) return 'api-key';
  const [, id, scope = '', names = '', signature] = FORM.exec(headers.authorization ?? '') ?? [];
  const keys = [{ ...AGENT_KEYS, sessionToken: undefined }, ROLE_KEYS].find(
    ({ accessKeyId }) => accessKeyId === id,
  );
  const signed = names.split(';');
  const mustBeSigned = [
    ':authority' in headers && !signed.includes('host') ? ':authority' : 'host',
    ...Object.keys(headers).filter((name) => /^x-amz-(date|security-token)$/.test(name)),
  ];
  if (keys === undefined || keys.sessionToken !== headers['x-amz-security-token']) return undefined;
  if (!mustBeSigned.every((name) => signed.includes(name)) || !SCOPE.test(scope)) return undefined;
  if ((headers['x-amz-content-sha256'] ?? sha256(body)) !== sha256(body)) return undefined;
  const [path = '', query = ''] = url.split('?');
  const canonical = [
    method,
    path.split('/').map(encode).join('/'),
    query.split('&').sort().join('&'),
    ...signed.map(
      (name) =>
        `${name}:${String(headers[name] ?? headers[':authority'])
          .trim()
          .replaceAll(/ +/g, ' ')}`,
    ),
    '',
    names,
    sha256(body),
  ];
  const text = ['AWS4-HMAC-SHA256', headers['x-amz-date'], scope, sha256(canonical.join('\n'))].join('\n');
  const expected = [...scope.split('/'), text].reduce(
    (key, part) => createHmac('sha256', key).update(part).digest(),
    Buffer.from(`AWS4${keys.secretAccessKey}`),
  );
  return expected.toString('hex') === signature ? id : undefined;
}

function sha256(data: string | Buffer): string {
  return createHash('sha256').update(data).digest('hex');
}

function encode(segment: string): string {
  return segment.replaceAll(/[^\w.~-]/g, (each) => `%${each.charCodeAt(0).toString(16).toUpperCase()}`);
}
