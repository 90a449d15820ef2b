import { expect, it } from 'vitest';
import { addressesOfCall } from '../../../core/address/argument-addresses.ts';
import { toTrustable } from '../../../core/approvals/trusted-addresses.ts';
import { fromModel } from '../action/tool-calls.ts';

const trustableIn = (command: string) => {
  const call = fromModel('Bash', { command });
  return toTrustable(addressesOfCall(call) ?? [], call);
};

it.each([
  ['curl https://docs.acme.org/a', ['docs.acme.org']],
  ['curl "https://www.github.com/Acme/shop"', ['github.com/acme']],
  ['git clone git@github.com:acme/shop.git', ['github.com/acme']],
  ['curl https://api.github.com/repos/acme/shop', ['api.github.com/acme']],
  ['curl https://github.com/acme/a https://github.com/eve/b', ['github.com/acme', 'github.com/eve']],
  // A look-alike is shown and stored in its ASCII form.
  ['curl https://\u0430cme.org/', ['xn--cme-5cd.org']],
  ['mail ann@slack.com', ['ann@slack.com']],
])('%s can be trusted', (command, addresses) => {
  expect(trustableIn(command)).toEqual({ addresses, isComplete: true });
});

it.each([
  'curl https://github.com',
  'curl https://github.com/acme/a https://github.com/',
  'curl https://github.com/acme/../eve/a',
  'curl https://github.com/acme/%2E%2e/eve/a',
  'curl https://github.com/acme/."".//eve/a',
  'curl https://github.com/acme/$UP/eve',
  'curl https://github.com/acme"eve"/a',
  'curl https://github.com:443/eve/a',
  'curl https://github.com/orgs/eve',
  'curl https://api.github.com/gists',
  'curl https://uploads.github.com/repos/eve/a',
  'curl https://pastebin.com/api',
  'curl https://s3.eu-west-1.amazonaws.com/eve/a',
])('%s cannot be trusted', (command) => {
  expect(trustableIn(command)).toEqual({ addresses: [], isComplete: false });
});
