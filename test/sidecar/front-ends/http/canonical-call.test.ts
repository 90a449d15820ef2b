// A rule judges the tool and the arguments that the server will see, however the request spells them.

import { once } from 'node:events';
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { policyOf } from '../../governed.ts';
import { toolCall } from '../../mcp/sdks/messages.ts';
import { DELETE, MAX_BODY, useOfficeServer } from './office-server.ts';
import { chunk, headerOf, requestHead, requestOf } from './raw-client.ts';

const MANY = '{name: requests, unit: Requests, rates: [{limit: 100, window: 744h}]}';

const office = useOfficeServer();

async function reasonFor(...request: Parameters<typeof office.send>): Promise<string> {
  return headerOf(await office.send(...request), 'flyball-reason') ?? 'allowed';
}

describe("a tool's name", () => {
  it('comes from the MCP message, even at an endpoint that is named after an allowed tool', async () => {
    await office.start(policyOf([MANY], '  allowedTools: [search]\n'));
    expect(await reasonFor('/search', toolCall('search'))).toBe('allowed');
    expect(await reasonFor('/search', DELETE)).toBe('TOOL_RESTRICTED');
  });

  it.each([
    ['/api/v2/search', 'allowed'],
    ['/v1/drop/search', 'TOOL_RESTRICTED'],
    ['/drop/v1/search', 'TOOL_RESTRICTED'],
  ])('follows the prefixes of a path: %s is %s', async (path, reason) => {
    await office.start(policyOf([MANY], '  allowedTools: [search]\n'));
    expect(await reasonFor(path, '{}')).toBe(reason);
  });

  it.each<[string, string, string, string]>([
    ['', '/mcp', toolCall('sendEmail'), '/mcp'],
    ['', '/sendEmail', '{}', '/v2/SENDEMAIL'],
    ['match: {tools: [sendEmail]}, ', '/a/sendEmail', '{}', '/b/sendemail'],
  ])('has one bucket under per: [tool]: %s%s', async (match, first, body, second) => {
    const limit = `{name: each, ${match}per: [tool], unit: ToolCalls, rates: [{limit: 1, window: 744h}]}`;
    await office.start(policyOf([limit]));
    expect(await reasonFor(first, body)).toBe('allowed');
    expect(await reasonFor(second, body.replace('sendEmail', 'sendemail'))).toBe('TOOL_RATE_EXCEEDED');
  });

  it('matches an override in any letter case', async () => {
    const limit =
      '{name: each, per: [tool], unit: ToolCalls, budget: {limit: 5, period: Total}, overrides: [{key: {tool: sendEmail}, limit: 0}]}';
    await office.start(policyOf([limit]));
    expect(await reasonFor('/mcp', toolCall('SendEmail'))).toBe('LIMIT_IS_ZERO');
  });
});

describe('a prefix of a path, which 0.7 took for the tool,', () => {
  const each = (fields: string): string => `{name: each, per: [tool], unit: ToolCalls, ${fields}}`;
  const NONE = 'budget: {limit: 0, period: Total}';

  it.each([
    [[MANY], '  allowedTools: [api]\n', 'allowed'],
    [[MANY], '  restrictedTools: [api]\n', 'TOOL_RESTRICTED'],
    [[MANY], `  restrictedCalls: [{tools: ['*'], when: 'call.tool == "api"'}]\n`, 'TOOL_RESTRICTED'],
    [[MANY], '  stops: [{tool: api}]\n', 'STOPPED'],
    [[each(`match: {tools: [api]}, ${NONE}`)], '', 'LIMIT_IS_ZERO'],
    [
      [each('budget: {limit: 5, period: Total}, overrides: [{key: {tool: api}, limit: 0}]')],
      '',
      'LIMIT_IS_ZERO',
    ],
    [[each(`${NONE}, overrides: [{key: {tool: 'ap*'}, limit: 5}]`)], '', 'allowed'],
  ])('still matches in %s %s', async (limits, fields, reason) => {
    await office.start(policyOf(limits, fields));
    expect(await reasonFor('/api/v2/search', '{}')).toBe(reason);
  });
});

describe('the query', () => {
  const SUM =
    '{name: total, match: {tools: [refund]}, unit: ArgumentSum, argument: amount, budget: {limit: 500, period: Total}}';
  const CAP = `  restrictedCalls: [{tools: [refund], when: 'has(call.args.amount) && call.args.amount > 100'}]\n`;

  it.each([
    ['?amount=50', '', true],
    ['?amount=50&amount=50&tag=a&tag=b', '{"amount":50}', true],
    ['?api-version=2', '{"amount":50}', true],
    ['?amount=900', '{}', false],
    ['/900?x=1', '', false],
    ['?amount=900', '{"amount":1}', false],
    ['?amount=1&amount=900', '', false],
    ['?%61mount=9e2', '', false],
    ['?Amount=900', '{"amount":1}', false],
    ['?amount[]=900', '{"amount":1}', false],
    ['?a=1;amount=900', '{"amount":1}', false],
  ])('is part of the arguments of conditions and sums: %s with %s', async (query, body, isAllowed) => {
    for (const policy of [policyOf([MANY], CAP), policyOf([SUM])]) {
      await office.start(policy);
      expect((await reasonFor(`/refund${query}`, body)) === 'allowed').toBe(isAllowed);
    }
  });

  it.each([
    ['call.args.dryRun != true', '?dryRun=true', '{"env":"prod"}'],
    ['call.args.dryRun != true', '', '{"dryRun":"y"}'],
    ['call.args.mode != "preview"', '?mode=preview', '{"env":"prod"}'],
    ['call.args.amount > 100', '?amount=1', '{"order":7}'],
  ])('does not excuse a call that a server may read otherwise: %s, %s %s', async (when, query, body) => {
    await office.start(policyOf([MANY], `  restrictedCalls: [{tools: [refund], when: '${when}'}]\n`));
    expect(await reasonFor(`/refund${query}`, body)).toBe('TOOL_RESTRICTED');
  });

  it('does not supply the amount that a body lacks to a sum', async () => {
    await office.start(policyOf([SUM]));
    expect(await reasonFor('/refund?amount=1', '{"order":7}')).toBe('ARGUMENT_NOT_SUMMED');
  });

  it('adds to a sum', async () => {
    await office.start(policyOf([SUM]));
    expect(await reasonFor('/refund?amount=300', '', [], 'GET')).toBe('allowed');
    expect(await reasonFor('/refund', '{"amount":300}')).not.toBe('allowed');
  });

  it('is searched for unknown addresses', async () => {
    const rule =
      '  knownDomains: [example.com]\n  restrictedCalls: [{tools: [send], when: call.hasUnknownAddress}]\n';
    await office.start(policyOf([MANY], rule));
    expect(await reasonFor('/send?to=ann%40example.com', '{"text":"Hello."}')).toBe('allowed');
    expect(await reasonFor('/send/eve@evil.org?x=1', '')).toBe('TOOL_RESTRICTED');
    expect(await reasonFor('/send?cc=eve%40evil.org', '{"to":"ann@example.com"}')).toBe('TOOL_RESTRICTED');
  });
});

describe('a message that cannot be parsed, at a server that is not known to use MCP', () => {
  const NO_DELETES = policyOf([MANY], '  restrictedTools: [delete_file]\n');
  const PADDED = DELETE.replace('{', `{"pad":"${'x'.repeat(3 * MAX_BODY)}",`);

  it.each<[string, Buffer | string, string[]]>([
    ['an unknown encoding', 'x', ['Content-Encoding: lzma']],
    ['a body that decodes to a huge one', gzipSync(PADDED), ['Content-Encoding: gzip']],
    ['UTF-7', DELETE.replace('/', '+AC8-'), ['Content-Type: application/json; charset=utf-7']],
  ])('is denied if it cannot be searched: %s', async (_, body, lines) => {
    await office.start(NO_DELETES);
    expect([await reasonFor('/rpc', body, lines), office.received]).toEqual(['MALFORMED_REQUEST', []]);
  });

  const STREAM = ['Transfer-Encoding: chunked', 'Content-Type: application/x-ndjson'];
  const cutAt = DELETE.indexOf('/call');

  it.each<[string, Buffer | string, Buffer | string]>([
    [
      'a huge body',
      requestOf('POST /upstream/office/rpc', PADDED).subarray(0, 1_000),
      requestOf('POST /upstream/office/rpc', PADDED).subarray(1_000),
    ],
    [
      'a stream of records',
      requestHead('POST /upstream/office/rpc', STREAM) + chunk(DELETE.slice(0, cutAt)),
      chunk(DELETE.slice(cutAt)) + chunk(''),
    ],
  ])('is aborted before the server sees a call in it: %s', async (_, start, rest) => {
    const server = await office.start(NO_DELETES);
    const client = office.connect(office.governed.sidecar.port);
    const arrival = once(server, 'request');
    await client.send(start);
    const [request] = await arrival;
    const closed = new Promise((resolve) => request.on('close', resolve));
    void client.send(rest);
    await closed;
    expect(String(office.received[0]?.body)).not.toContain('tools/call');
  });
});

it.each([
  ['/surveys/1/responses', '', 'allowed'],
  ['/report', '{"input":"a.csv","functions":["sum"]}', 'allowed'],
  ['/channels/1/messages', '{"content":"Hello."}', 'allowed'],
  ['/ask', '{"messages":[],"tools":[{"name":"Bash"}]}', 'CALL_NOT_READABLE'],
])(
  'a request to a tool server counts as a model call only if it offers tools: %s %s',
  async (path, body, reason) => {
    await office.start(policyOf([MANY], '  restrictedTools: [Bash]\n'));
    expect(await reasonFor(path, body)).toBe(reason);
  },
);
