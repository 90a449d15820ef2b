import { expect, it } from 'vitest';
import { warnAboutKnownDomains } from '../../../core/names/policy-warnings.ts';
import { policyWith } from '../action/tool-calls.ts';

it('warns about public suffixes in knownDomains, but not about a domain below one', () => {
  const knownDomains = ['github.io', 'acme.github.io', 'co.uk', 'acme.co.uk', 'com', 'localhost', 'internal'];
  const warnings = warnAboutKnownDomains(policyWith({ knownDomains, restrictedTools: ['a'] }));
  expect(warnings.map((warning) => warning.split('"')[1])).toEqual(['github.io', 'co.uk', 'com']);
});
