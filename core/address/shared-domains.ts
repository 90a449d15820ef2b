// The well-known domains at which anyone can get an account or a mailbox. For those at which anyone can get a host, see
// core/policy/public-suffix.ts.

import { wordsIn } from '../action/tool-words.ts';
import { isInDomain } from './address-patterns.ts';

/** The hosts whose paths start with an owner, each with a pattern for what precedes the owner. */
export const OWNER_PREFIXES: ReadonlyMap<string, string> = new Map([
  ...wordsIn(`github.com gist.github.com raw.githubusercontent.com gist.githubusercontent.com codeload.github.com
    gitlab.com bitbucket.org codeberg.org gitee.com dev.azure.com ghcr.io docker.io quay.io gcr.io
    storage.googleapis.com s3.amazonaws.com`).map((host) => [host, ''] as const),
  ['api.github.com', '(?:repos|orgs|users)/'],
  ['huggingface.co', '(?:datasets/|spaces/)?'],
  ['hooks.slack.com', 'services/'],
]);

/** Anyone can receive data at the hosts in these domains. */
const SHARED_SITES =
  wordsIn(`github.com githubusercontent.com gitlab.com bitbucket.org huggingface.co docker.io docker.com
  npmjs.org npmjs.com pypi.org crates.io googleapis.com docs.google.com drive.google.com script.google.com
  sites.google.com forms.gle forms.office.com dropbox.com dropboxapi.com notion.so notion.com airtable.com slack.com
  discord.com discordapp.com telegram.org t.me x.com twitter.com reddit.com pastebin.com paste.rs dpaste.org
  hastebin.com transfer.sh file.io 0x0.st webhook.site requestbin.com ntfy.sh zapier.com ifttt.com bit.ly tinyurl.com
  t.co r.jina.ai web.archive.org`);

/** The path-style endpoints of S3, which all buckets of a region share. */
const S3_REGION = /^s3[.-].*amazonaws\.com$/;

const MAIL_PROVIDERS = wordsIn('gmail.com hotmail.com icloud.com outlook.com proton.me yahoo.com');

/** Public suffixes whose parents users may list. tldts cannot find the suffixes below a domain. */
const NESTED_SUFFIXES = wordsIn('blob.core.windows.net up.railway.app');

/** Whether anyone can receive data at this host, through an account of their own. */
export function isSharedHost(host: string): boolean {
  return S3_REGION.test(host) || SHARED_SITES.some((site) => isInDomain(host, site));
}

/** Whether anyone can get an address in this domain or in one of its subdomains. */
export function isSharedDomain(domain: string): boolean {
  const listed = [...OWNER_PREFIXES.keys(), ...SHARED_SITES, ...MAIL_PROVIDERS, ...NESTED_SUFFIXES];
  return isSharedHost(domain) || listed.some((host) => isInDomain(host, domain));
}
