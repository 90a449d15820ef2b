import { describe, expect, it } from 'vitest';
import { codeOf } from '../../../../../scripts/sdk-routes.ts';
import { isApiHeader } from '../../../../../sidecar/front-ends/gateway/boundary/api-headers.ts';
import {
  CallerHeaders,
  listAgentHeaders,
} from '../../../../../sidecar/front-ends/gateway/boundary/caller-headers.ts';

const SDKS = [
  'openai/client.mjs',
  'openai/azure.mjs',
  'openai/internal/detect-platform.mjs',
  'openai/lib',
  'openai/resources',
  '@anthropic-ai/sdk/client.mjs',
  '@anthropic-ai/sdk/internal',
  '@anthropic-ai/sdk/lib',
  '@anthropic-ai/sdk/resources',
  '@anthropic-ai/bedrock-sdk/client.mjs',
  '@anthropic-ai/vertex-sdk/client.mjs',
  '@google/genai/dist/node/index.mjs',
  'groq-sdk/client.mjs',
  'ollama/dist/browser.mjs',
  '@aws-sdk/client-bedrock-runtime/dist-cjs/index.js',
  '@modelcontextprotocol/sdk/dist/esm/client/streamableHttp.js',
  '@a2a-js/sdk/dist/client/index.js',
];

/** Strings in the SDKs that look like a request header, but are none. */
const NOT_SENT = {
  'a header of a response': ['retry-after', 'retry-after-ms', 'x-request-id', 'x-should-retry'],
  'set again for each hop': ['content-length'],
  'a query parameter, a media type or a prefix': ['api-version', 'x-aac', 'x-amz-bedrock-'],
};

describe('the headers of an API', () => {
  it.each(SDKS)('include every header that %s names', (sdk) => {
    const quoted =
      /['"]((?:x|anthropic|openai|mcp|a2a|api|content|accept|if|last|idempotency|amz|user|retry)-[a-z\d-]+)['"]/gi;
    const names = new Set(Array.from(codeOf(sdk).matchAll(quoted), ([, name = '']) => name.toLowerCase()));
    const known = Object.values(NOT_SENT).flat();
    expect([...names].filter((name) => !isApiHeader(name) && !known.includes(name))).toEqual([]);
  });

  it.each([
    'cookie',
    'cf-access-jwt-assertion',
    'cf-connecting-ip',
    'x-amzn-oidc-accesstoken',
    'x-auth-request-access-token',
    'x-forwarded-client-cert',
    'x-forwarded-for',
    'x-goog-iap-jwt-assertion',
    'x-ms-token-aad-access-token',
    'x-pomerium-jwt-assertion',
    'x-request-id',
    'tailscale-user-login',
  ])('do not include %s, which an ingress adds', (name) => {
    expect(isApiHeader(name)).toBe(false);
    expect(new CallerHeaders([], () => undefined).selectForTool([name, 'a'])).toEqual([]);
  });

  it.each([
    'x-ms-oai-image-generation-deployment',
    'x-grok-conv-id',
    'x-anthropic-beta',
    'cf-aig-collect-log',
  ])('include %s, which a provider documents', (name) => {
    expect(isApiHeader(name)).toBe(true);
  });
});

describe("a caller's other headers", () => {
  function select(fields: string[], added: string[] = []) {
    const said: string[] = [];
    const headers = new CallerHeaders(added, (line) => said.push(line));
    headers.select(fields);
    return { names: headers.select(fields).filter((_, at) => at % 2 === 0), said };
  }

  it('are removed, and reported once unless proxies are known to add them', () => {
    const { names, said } = select(['Accept', '*/*', 'X-Tenant', 'a', 'Cookie', 'b', 'CF-Ray', 'c']);
    expect(names).toEqual(['Accept']);
    expect(said).toEqual([expect.stringMatching(/headers: x-tenant; .*--forward-headers$/)]);
  });

  it('pass if --forward-headers matches them', () => {
    expect(select(['X-Tenant-Id', 'a', 'Cookie', 'b'], ['X-tenant-*']).names).toEqual(['X-Tenant-Id']);
  });

  it('pass if the relay has listed them, but only with the value that the agent sent', () => {
    const listed = ['flyball-agent-headers', listAgentHeaders(['X-Own', 'a', 'X-Origin-Secret', 'a guess'])];
    const { names } = select([...listed, 'x-own', 'a', 'X-Origin-Secret', 'of the ingress']);
    expect(names).toEqual(['flyball-agent-headers', 'x-own']);
  });

  it('pass in any number from a relay, unless an unknown one has been added', () => {
    const own = Array.from({ length: 100 }, (_, at) => [`x-${at}`, 'a']).flat();
    const sent = ['flyball-agent-headers', listAgentHeaders(own), ...own, 'X-Forwarded-For', 'b'];
    expect(select(sent).names).toHaveLength(101);
    expect(select([...sent, 'X-Origin-Secret', 'c']).names).toEqual(['flyball-agent-headers']);
  });

  it('are reported under at most 64 names', () => {
    const { said } = select(Array.from({ length: 500 }, (_, at) => [`x-${at}`, '']).flat());
    expect(said.join().match(/x-\d+/g)).toHaveLength(64);
  });
});

it('a header that selects an account is removed beside a lent key, and reported', () => {
  const said: string[] = [];
  const headers = new CallerHeaders([], (line) => said.push(line));
  const kept = ['cf-aig-skip-cache', 'true'];
  expect(headers.besideKey([...kept, 'cf-aig-authorization', 'Bearer own'])).toEqual(kept);
  expect(said).toEqual([expect.stringContaining('headers: cf-aig-authorization;')]);
});

it.each(['x-openai-api-key', 'x-gemini-api-key', 'mcp-auth-token'])(
  "a caller's key in the namespace of an API never travels beside a lent one: %s",
  (name) => {
    const headers = new CallerHeaders([], () => undefined);
    expect(headers.besideKey([name, 'own'])).toEqual([]);
    expect(headers.besideToolKey([name, 'own'])).toHaveProperty('reason');
  },
);

describe('an unknown header to a tool server', () => {
  const create = (...globs: string[]) => new CallerHeaders(globs, () => undefined);
  const fromRelay = (own: string[]) => ['flyball-agent-headers', listAgentHeaders(own), ...own];
  const naming = (name: string) => ({ detail: expect.stringContaining(`header ${name.toLowerCase()} `) });

  it.each(['X-MCP-Readonly', 'X-MCP-Toolsets', 'Sentry-Trace', 'Notion-Version', 'X-Idempotency-Key'])(
    'passes, also beside a lent key: %s',
    (name) => {
      expect(create().selectForTool([name, 'a'])).toEqual([name, 'a']);
      expect(create().besideToolKey([name, 'a'])).toEqual([name, 'a']);
    },
  );

  it.each([
    'Sudo',
    'Impersonate-User',
    'Stripe-Account',
    'cf-account-id',
    'X-Scope-OrgID',
    'PRIVATE-TOKEN',
    'CONTEXT7_API_KEY',
    'X-HTTP-Method-Override',
  ])('is denied by its name if it may select an identity, unless the operator allows it: %s', (name) => {
    const fields = [name, 'a'];
    expect(create().selectForTool(fields)).toMatchObject(naming(name));
    expect(create(name).selectForTool(fields)).toEqual(fields);
    expect(create().selectForTool(fromRelay(fields))).toEqual(fromRelay(fields));
    expect(create().besideToolKey(fromRelay(fields))).toMatchObject(naming(name));
  });

  it.each(['X-Dry-Run', 'X-Figma-PAT', 'X-Session', 'X-Database-Uri', 'X-MCP-Bearer'])(
    'whose name reveals nothing is denied beside a lent key, unless the operator allows it: %s',
    (name) => {
      const fields = [name, 'a'];
      expect(create().selectForTool(fields)).toEqual(fields);
      expect(create().besideToolKey(fields)).toMatchObject(naming(name));
      expect(create().besideToolKey(fromRelay(fields))).toMatchObject(naming(name));
      expect(create(name).besideToolKey(fields)).toEqual(fields);
    },
  );

  it('passes beside a lent key if HTTP libraries add it', () => {
    const fields = fromRelay(['Sec-Fetch-Mode', 'cors', 'X-Request-Id', 'a']);
    expect(create().besideToolKey(fields)).toEqual(fields);
  });

  it('may have the placeholder of the lent key', () => {
    const fields = ['X-Notes-Key', 'flyball-placeholder'];
    expect([create().selectForTool(fields), create().besideToolKey(fields)]).toEqual([fields, fields]);
  });

  it('is dropped if the operator or the relay shows that an ingress has added it', () => {
    const added = ['X-Origin-Secret', 'a', 'X-Origin-Region', 'b'];
    expect(create('*', '!x-origin-*').selectForTool(added)).toEqual([]);
    for (const own of [[], ['X-Dry-Run', 'a']])
      expect(create().selectForTool([...fromRelay(own), ...added])).toEqual(fromRelay(own));
  });

  it('is not dropped if an ingress has changed its value after the relay', () => {
    const changed = fromRelay(['X-Tools', 'a,b']).with(-1, 'a, b');
    expect(create().selectForTool(changed)).toEqual(changed);
  });
});
