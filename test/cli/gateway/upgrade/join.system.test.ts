// Runs and servers of different releases work together, with the real build of 0.7.

import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { policyOf } from '../../../sidecar/governed.ts';
import { BUILD_MS, buildRelease } from '../../../upgrade/release.ts';
import { startInternet } from '../../capture/internet.ts';
import { FLYBALL, flyball, startServe } from '../../flyball.ts';
import { CHAT, prepareGatewayFiles } from '../gateway.ts';

const POLICY = policyOf(['{name: one, unit: Requests, per: [upstream], budget: {limit: 1, period: Total}}']);

/** Calls a base URL twice, and then a provider for which the server has no upstream, which the run must capture. */
const AGENT = `
  const base = process.env.OPENAI_BASE_URL;
  const captured = 'https://dashscope.aliyuncs.com/compatible-mode/v1';
  for (const url of [base, base, captured, captured]) {
    const headers = { 'content-type': 'application/json', authorization: 'Bearer key' };
    const response = await fetch(url + '/chat/completions', { method: 'POST', headers, body: process.argv[1] });
    await response.text();
    console.log(response.status);
  }`;

const programs = new Map([['this version', FLYBALL]]);
beforeAll(async () => {
  programs.set('0.7', await buildRelease());
}, BUILD_MS);

describe.each([
  { run: '0.7', server: 'this version' },
  { run: 'this version', server: '0.7' },
])('a run of $run is governed by a server of $server', (versions) => {
  it.each([
    { how: 'as a gateway', isGateway: true, flags: [] },
    { how: 'as a gateway, behind a limit of its own', isGateway: true, flags: ['--budget', '5'] },
    { how: 'on its own machine', isGateway: false, flags: [] },
  ])('$how', async ({ isGateway, flags }) => {
    const internet = await startInternet();
    onTestFinished(internet.close);
    const network = {
      HTTPS_PROXY: internet.proxyUrl,
      NO_PROXY: '127.0.0.1',
      NODE_EXTRA_CA_CERTS: internet.caFile,
    };
    const received: string[] = [];
    const behaviour = ({ headers }: { readonly headers: object }) => {
      received.push(...Object.keys(headers));
      return {};
    };
    const files = await prepareGatewayFiles([], { behaviour }, network);
    onTestFinished(files.remove);
    files.folder.write('policy.yaml', POLICY);
    const words = ['--policies', files.folder.pathOf('policy.yaml'), '--page-port', 'off'];
    const program = programs.get(versions.server);
    const gateway = isGateway ? await files.start('0', words, program) : undefined;
    const server =
      gateway?.server ??
      (await startServe([...words, '--upstream', `tools=${files.provider.url}/tools`], files.env, program));
    onTestFinished(() => server.stop('SIGKILL'));

    const join = gateway
      ? [gateway.url.origin, '--token', await files.tokenFile('ann'), '--ca', files.authority.certFile]
      : [server.url];
    const agent = [process.execPath, '--input-type=module', '--eval', AGENT, JSON.stringify(CHAT)];
    const { code, out, err } = await flyball(['run', '--join', ...join, ...flags, '--', ...agent], {
      env: files.env,
      file: programs.get(versions.run) ?? '',
    });
    expect({ code, out }, err).toEqual({ code: 0, out: '200\n429\n200\n429\n' });
    expect(err).toMatch(/usage summary.*gpt-5-mini/s);
    expect(received.filter((name) => name.startsWith('flyball'))).toEqual([]);
  });
});
