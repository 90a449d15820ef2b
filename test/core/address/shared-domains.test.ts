import { expect, it } from 'vitest';
import { warnAboutKnownDomains } from '../../../core/names/policy-warnings.ts';
import { policyWith } from '../action/tool-calls.ts';

function warnedOf(knownDomains: readonly string[]): (string | undefined)[] {
  const warnings = warnAboutKnownDomains(policyWith({ knownDomains, restrictedTools: ['a'] }));
  return warnings.map((warning) => warning.split('"')[1]);
}

it.each([
  ['public suffixes', 'com co.uk shop github.io ngrok-free.dev r2.dev up.railway.app'],
  ['domains whose subdomains are all public suffixes', 'run.app compute.amazonaws.com'],
  ['the parents of well-known suffixes', 'amazonaws.com windows.net'],
  ['mail providers', 'gmail.com proton.me'],
  ['sites where anyone can receive data', 'github.com api.github.com codeberg.org pastebin.com'],
  ['domains that include such a site', 'google.com azure.com'],
])('warns about %s in knownDomains', (_, list) => {
  expect(warnedOf(list.split(' '))).toEqual(list.split(' '));
});

it('does not warn about a domain that has one owner', () => {
  const own = 'example.com acme.github.io acme.co.uk acme.s3.amazonaws.com localhost internal corp.internal';
  expect(warnedOf(own.split(' '))).toEqual([]);
});
