import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { ContactedHosts } from '../../../cli/run/observe/contacted-hosts.ts';
import { describeCoverage, withoutOwnHosts } from '../../../cli/run/output/coverage.ts';
import { CATALOG } from '../../../core/providers/catalog.ts';
import { CLAUDE_CODE } from '../../../lib/agent-env/clients.ts';
import { folderOf } from '../../temporary-folder.ts';

/** Returns the lists after the hooks have made these reports. */
function read(...reports: readonly string[]) {
  const folder = folderOf(Object.fromEntries(reports.map((report) => [report.replaceAll('/', '+'), ''])));
  const hosts = new ContactedHosts();
  hosts.startReading(folder.path, new URL('http://127.0.0.1:15580'));
  hosts.stopReading();
  return { hosts, left: readdirSync(folder.path), ...hosts.lists() };
}

it.each([
  ['https://llm.acme.test/api/v1/chat/completions', 'llm-acme=openai+https://llm.acme.test/api/v1'],
  ['https://llm.acme.test:8443/v2/responses', 'llm-acme=openai+https://llm.acme.test:8443/v2'],
  ['https://acme.test/anthropic/v1/messages', 'acme-anthropic=anthropic+https://acme.test/anthropic'],
  ['https://acme.test/v1beta/models/m:streamGenerateContent', 'acme-gemini=gemini+https://acme.test'],
  ['https://acme.test/s3cr3t/v1/embeddings', 'acme=openai+https://acme.test/PATH'],
  ['https://api.openai.test/v1/chat/completions', 'openai-host=openai+https://api.openai.test/v1'],
  ['http://127.0.0.1:1234/v1/chat/completions', 'server=openai+http://127.0.0.1:1234/v1'],
  [
    'https://copilot-api.acme.ghe.com/chat/completions',
    'copilot-api-acme-ghe=github-copilot+https://copilot-api.acme.ghe.com',
  ],
  [
    'https://xx-new9-aiplatform.googleapis.com/v1/projects/p1/locations/xx-new9/endpoints/openapi/chat/completions',
    'xx-new9-aiplatform-googleapis=vertex+https://xx-new9-aiplatform.googleapis.com',
  ],
])('reports a POST to %s as a bypass and suggests --upstream %s', (url, flag) => {
  const { bypasses, otherHosts } = read(
    `connect ${new URL(url).hostname} ${new URL(url).port || 443}`,
    `post ${url}`,
  );
  expect([bypasses.map(({ hint }) => hint.replace(/.*--upstream /, '')), otherHosts]).toEqual([[flag], []]);
});

it('a connection to a provider with an unsupported API is reported as a bypass', () => {
  const { name, urls } = CATALOG.find(({ protocol, isShared }) => protocol === 'other' && !isShared) ?? {};
  const host = urls?.[0]?.replace(/\/.*/, '');
  expect(read(`connect ${host} 443`).bypasses).toEqual([
    { host, port: 443, upstream: name, hint: expect.stringContaining(`=https://${host}`) },
  ]);
});

it("reports a connection to a company's Copilot host, but not to a host that mostly serves other APIs", () => {
  const { bypasses } = read(
    'connect copilot-api.acme.ghe.com 443',
    'connect acme.snowflakecomputing.com 443',
  );
  expect(bypasses.map(({ upstream }) => upstream)).toEqual(['github-copilot']);
});

it('ordinary hosts are only listed, and the sidecar, loopback and invalid reports are ignored', () => {
  const { bypasses, otherHosts, left } = read(
    'connect GitHub.com. 443',
    'post https://github.com/forms/1/responses',
    'connect 2001:db8:0::1 80',
    'connect 127.0.0.5 5432',
    'post http://127.0.0.1:15580/openai/v1/chat/completions',
    'post http://localhost:15590/@other/openai/v1/chat/completions',
    'connect \u001b[2J.test 443',
    'connect a.test undefined',
    'post nonsense',
  );
  expect([bypasses, left, otherHosts.map(({ hint }) => hint)]).toEqual([
    [],
    [],
    ['--upstream server=http://[2001:db8::1]', '--upstream github=https://github.com'],
  ]);
});

it('a very long host list is truncated without omitting any bypass', () => {
  const hosts = new ContactedHosts();
  for (let at = 0; at < 150; at++) hosts.seen({ host: `site${at}.test`, port: 443 });
  hosts.seen({ host: 'llm.test', port: 443, posted: new URL('https://llm.test/v1/chat/completions') });
  const lists = hosts.lists();
  expect([lists.otherHosts.length, lists.hostsTruncated]).toEqual([100, true]);
  expect(describeCoverage({ ...lists, governedCalls: 1, unmatchedPolicies: [] })).toMatch(
    /bypass at llm\.test.*\n.* and at least 80 more\n/,
  );
});

it('a resolved IP address is attributed only to the process that looked it up', () => {
  const { hosts } = read('address 7 ::ffff:203.0.113.7');
  expect([7, 8].map((pid) => hosts.isReported(pid, '203.0.113.7'))).toEqual([true, false]);
});

it('at a captured host, only a request that looks like a model call is reported', () => {
  const hosts = new ContactedHosts();
  const post = (path: string) => {
    const posted = new URL(path, 'https://api.anthropic.com');
    hosts.seen({ host: posted.hostname, port: 443, posted, isCaptured: true });
    return hosts.lists().bypasses.length + hosts.lists().otherHosts.length;
  };
  expect([post('/api/event_logging/batch'), post('/api/v1/chat/completions')]).toEqual([0, 1]);
});

it('treats a direct connection to a named upstream as a bypass', () => {
  const hosts = new ContactedHosts(new Map([['gw', new URL('https://10.0.0.5:8443/v1')]]));
  hosts.seen({ host: '10.0.0.5', port: 8443 });
  hosts.seen({ host: '10.0.0.5', port: 22 });
  expect(hosts.lists()).toMatchObject({
    bypasses: [{ upstream: 'gw', port: 8443 }],
    otherHosts: [{ port: 22 }],
  });
});

it("the text summary gives no advice about an agent's own hosts, and still lists any other", () => {
  const describe = (...names: readonly string[]) => {
    const hosts = new ContactedHosts();
    for (const host of names) hosts.seen({ host, port: 443 });
    return describeCoverage(
      withoutOwnHosts({ ...hosts.lists(), governedCalls: 1, unmatchedPolicies: [] }, CLAUDE_CODE.ownHosts),
    );
  };
  expect(describe('downloads.claude.ai')).toBe('');
  expect(describe('downloads.claude.ai', 'pypi.org')).toMatch(
    /not governed: pypi\.org\n.*=https:\/\/pypi\.org/,
  );
});
