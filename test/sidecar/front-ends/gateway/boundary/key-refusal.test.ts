import { expect, it } from 'vitest';
import { refusalOf } from '../../../../../sidecar/front-ends/gateway/boundary/key-refusal.ts';

it.each([
  ['Missing scopes: api.responses.write. Check that you have the correct role', 'api.responses.write'],
  ['Missing scopes: model.request, api.files.read"', 'model.request, api.files.read'],
  ['Token must have the following scopes: user:inference "', 'user:inference'],
  [
    'lacks the required data action `Microsoft.CognitiveServices/a/action` to',
    'Microsoft.CognitiveServices/a/action',
  ],
  ['is missing the permission text_to_speech to execute', 'text_to_speech'],
  ['{"error":"insufficient_scope"}', ''],
  ['Missing scopes: sk-proj-abc********wxyz', ''],
])('an error names the scopes that the key lacks, and nothing else: %s', (body, scopes) => {
  for (const status of [401, 403]) expect(refusalOf(status, [], body)).toEqual({ kind: 'scope', scopes });
});

it('a challenge names them too', () => {
  const fields = ['www-authenticate', 'Bearer error="insufficient_scope", scope="files:read files:write"'];
  expect(refusalOf(403, fields, '')).toEqual({ kind: 'scope', scopes: 'files:read files:write' });
});

it('any other error rejects the key only with status 401', () => {
  const refusals = [400, 401, 403].map((status) => refusalOf(status, [], 'Incorrect API key provided'));
  expect(refusals).toEqual([undefined, { kind: 'rejected' }, undefined]);
});
