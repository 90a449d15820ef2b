// Public token issuers, which sign tokens for all of their customers. A valid signature and audience from such an
// issuer do not prove that a caller belongs to the team.

import type { SidecarSettings } from '../../settings/settings.ts';

type PublicIssuer = {
  readonly name: string;
  readonly issuer: RegExp;
  /** Matches the URL of the issuer's signing keys, which are shared by all of its customers. */
  readonly keys: RegExp;
  /** An example of the claim that identifies the customer, with a placeholder for its value. */
  readonly example: string;
};

const ENTRA = String.raw`^https://(login\.microsoftonline\.(com|us)|(login|sts)\.windows\.net)/`;

/** Entra ID tenants that span organizations. The GUID is the tenant of all personal Microsoft accounts. */
const OPEN_TENANTS = 'common|organizations|consumers|9188040d-6c67-4c5b-b112-36a304b66dad';

const PUBLIC_ISSUERS: readonly PublicIssuer[] = [
  {
    name: 'Google',
    issuer: /^(https:\/\/)?accounts\.google\.com\/?$/,
    keys: /^https:\/\/www\.googleapis\.com\/oauth2\//,
    example: 'hd=YOUR_DOMAIN',
  },
  {
    name: 'Entra ID',
    issuer: new RegExp(`${ENTRA}(${OPEN_TENANTS})(/|$)`),
    keys: new RegExp(ENTRA),
    example: 'tid=YOUR_TENANT_ID',
  },
  {
    name: 'GitHub Actions',
    issuer: /^https:\/\/token\.actions\.githubusercontent\.com\/?$/,
    keys: /^https:\/\/token\.actions\.githubusercontent\.com\//,
    example: 'repository_owner_id=YOUR_ORGANIZATION_ID',
  },
  {
    name: 'GitLab.com',
    issuer: /^https:\/\/gitlab\.com\/?$/,
    keys: /^https:\/\/gitlab\.com\//,
    example: 'namespace_id=YOUR_GROUP_ID',
  },
];

/** Claims that can have the same values in other customers' tokens. */
const COMMON_CLAIMS: readonly string[] = ['iss', 'aud', 'email_verified'];

/**
 * Returns a warning if these settings would accept tokens from other customers of a known public issuer. Otherwise
 * returns undefined.
 */
export function warnAboutPublicIssuer({
  userKeys = '',
  userIssuer,
  userRequiredClaims,
}: Pick<SidecarSettings, 'userKeys' | 'userIssuer' | 'userRequiredClaims'>): string | undefined {
  const isNarrowed = [...(userRequiredClaims ?? [])].some(
    ([name, globs]) => !COMMON_CLAIMS.includes(name) && !globs.includes('*'),
  );
  const found = PUBLIC_ISSUERS.find(({ issuer, keys }) =>
    userIssuer === undefined ? keys.test(userKeys.toLowerCase()) : issuer.test(userIssuer),
  );
  if (isNarrowed || found === undefined) return undefined;
  return (
    `${found.name} signs tokens for other organizations too, so anyone who can reach this server may be able to use it ` +
    `and its API keys; require a claim of your organization, such as --user-required-claim ${found.example} ` +
    '(FLYBALL_USER_REQUIRED_CLAIMS)'
  );
}
