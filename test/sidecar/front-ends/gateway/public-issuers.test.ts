// Tests when a gateway warns that its token issuer also signs tokens for other organizations.

import { expect, it } from 'vitest';
import { warnAboutPublicIssuer } from '../../../../sidecar/front-ends/gateway/callers/public-issuers.ts';

const GOOGLE = 'https://accounts.google.com';
const GITHUB = 'https://token.actions.githubusercontent.com';
const ENTRA = 'https://login.microsoftonline.com';
const TENANT = `${ENTRA}/11111111-2222-3333-4444-555555555555`;

it.each<[issuer: string | undefined, keys: string, required: [string, string][], suggested?: string]>([
  [GOOGLE, 'keys.json', [], 'hd='],
  ['accounts.google.com', 'keys.json', [], 'hd='],
  [undefined, 'https://www.googleapis.com/oauth2/v3/certs', [], 'hd='],
  [GOOGLE, 'keys.json', [['email_verified', 'true']], 'hd='],
  [GOOGLE, 'keys.json', [['hd', '*']], 'hd='],
  [GOOGLE, 'keys.json', [['hd', 'example.com']]],
  [GOOGLE, 'keys.json', [['email', '*@project.iam.gserviceaccount.com']]],
  [undefined, `${TENANT}/discovery/v2.0/keys`, [], 'tid='],
  [`${ENTRA}/9188040d-6c67-4c5b-b112-36a304b66dad/v2.0`, 'keys.json', [], 'tid='],
  [`${TENANT}/v2.0`, `${ENTRA}/common/discovery/v2.0/keys`, []],
  [GITHUB, 'keys.json', [['ref', 'refs/heads/main']], 'repository_owner_id='],
  [GITHUB, 'keys.json', [['environment', 'production']], 'repository_owner_id='],
  [GITHUB, 'keys.json', [['sub', 'repo:*:ref:refs/heads/main']], 'repository_owner_id='],
  [GITHUB, 'keys.json', [['repository', 'acme*']], 'repository_owner_id='],
  [GITHUB, 'keys.json', [['repository', 'acme/*']]],
  [GITHUB, 'keys.json', [['sub', 'repo:acme/app:*']]],
  ['https://gitlab.com', 'keys.json', [['ref_protected', 'true']], 'namespace_id='],
  [GOOGLE, 'keys.json', [['email', 'ann@*']], 'hd='],
  [GITHUB, 'keys.json', [], 'repository_owner_id='],
  ['https://gitlab.com', 'keys.json', [], 'namespace_id='],
  ['https://gitlab.company.example', 'keys.json', []],
  [undefined, 'keys.json', []],
])(
  'suggests a required claim for a public issuer (issuer: %s, keys: %s, claims: %j, suggestion: %s)',
  (userIssuer, userKeys, required, suggested) => {
    const userRequiredClaims = new Map(required.map(([name, glob]) => [name, [glob]]));
    expect(warnAboutPublicIssuer({ userIssuer, userKeys, userRequiredClaims })).toEqual(
      suggested && expect.stringContaining(`--user-required-claim ${suggested}`),
    );
  },
);
