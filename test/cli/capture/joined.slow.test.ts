// `flyball run --join` in front of an agent in Node that ignores the base URLs. All hosts are behind a mock proxy.

import { expect, it, onTestFinished } from 'vitest';
import { policyOf } from '../../sidecar/governed.ts';
import { REGION, ROLE_KEYS } from '../../sidecar/protocol/bedrock/mock/signature.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, startServe } from '../flyball.ts';
import { startInternet } from './internet.ts';

const CHAT = 'https://api.openai.com/v1/chat/completions';

it.each(['--capture hooks', '--budget 5 --deny-tools rm'])(
  'with %s, a joined sidecar attributes captured calls to the agent, also at hosts for which it has no upstream',
  async (flags) => {
    const internet = await startInternet();
    onTestFinished(internet.close);
    const env = {
      HTTPS_PROXY: internet.proxyUrl,
      NODE_EXTRA_CA_CERTS: internet.caFile,
      KEYS_IN_CODE: JSON.stringify(ROLE_KEYS),
    };
    const limit =
      '{name: few, unit: Requests, match: {upstreams: [openai]}, budget: {limit: 3, period: Total}}';
    const policies = folderOf({ 'p.yaml': policyOf([limit]) }).path;
    const serve = await startServe(['--policies', policies, '--upstream', 'crm=https://tools.test/crm'], env);
    onTestFinished(() => serve.stop());
    const azure = 'fetch https://acme.openai.azure.com/openai/v1/chat/completions';
    const steps = [
      ...[`fetch ${CHAT}`, `http2 ${CHAT}`, 'socket wss://api.openai.com/v1/responses', `fetch ${CHAT}`],
      ...['fetch https://api.anthropic.com/v1/messages', 'fetch https://tools.test/crm/search?q=1'],
      ...['get https://tools.test/sign-in', azure, azure],
      'fetch https://dashscope.aliyuncs.com/compatible-mode/v1/chat/completions',
      `bedrock ${REGION}`,
      'socket wss://acme.openai.azure.com/openai/v1/responses',
    ];
    const agent = [process.execPath, `${import.meta.dirname}/agents/node-agent.ts`, ...steps];
    const { out, err } = await flyball(
      ['run', '--join', serve.url, '--agent', 'claw', ...flags.split(' '), '--', ...agent],
      {
        env,
      },
    );
    expect(JSON.parse(out || err)).toEqual(
      [
        /^200/,
        /^200/,
        /completed/,
        /^429 .*test\/few/,
        /^200/,
        /^200 echo \/crm\/search\?q=1/,
        /^200 echo \/sign-in/,
        /^200/,
        /^200/,
        /^200/,
        /flow gate speed/,
        /completed/,
      ].map((pattern) => expect.stringMatching(pattern)),
    );
    expect(err.match(/(?<=^claw +)[\w-]+/gm)?.toSorted()).toEqual([
      'alibaba-cn',
      'anthropic',
      'azure',
      'azure',
      'bedrock',
      'crm',
      'openai',
      'openai',
    ]);
    expect(err).not.toMatch(/not governed|bypass/);
  },
);
