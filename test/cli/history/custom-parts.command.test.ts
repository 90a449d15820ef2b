// How caller-supplied tags appear in commands and in a running sidecar's metrics.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { createFolder } from '../../folder.ts';
import { askChat, chatBody } from '../../sidecar/front-ends/http/chat.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { flyball, startServe } from '../flyball.ts';

const POLICY = policyOf([
  `{name: jobs, per: ["label:example.com/Team", "tag:job"], unit: Requests, budget: {limit: 1, period: Total},
      overrides: [{key: {"tag:job": "=*"}, limit: 2}]}`,
]);
const FORMULA = '=cmd|"a",b\u009b2J';

const folder = createFolder({ 'policy.yaml': POLICY });
let provider: Provider;
let serve: Awaited<ReturnType<typeof startServe>>;
let deniedId: string;

const call = (job: string) =>
  askChat({ openaiBaseUrl: `${serve.url}/openai/v1` }, chatBody({}), { 'flyball-tag-job': job });
const usage = async (words: string) =>
  (await flyball(['usage', '--url', serve.url, ...words.split(' ')])).out;

beforeAll(async () => {
  provider = await createProvider();
  const words = ['--policies', folder.pathOf('policy.yaml'), '--label', 'example.com/Team=sales'];
  serve = await startServe([...words, '--confirmation', 'none'], {
    OPENAI_BASE_URL: provider.openaiBaseUrl,
    XDG_STATE_HOME: folder.path,
  });
  for (const job of [FORMULA, FORMULA, 'a,b=c']) await call(job);
  deniedId = (await call(FORMULA)).headers.get('flyball-decision') ?? '';
});
afterAll(async () => {
  serve.process.kill();
  await Promise.all([serve.finished, provider.close()]);
  folder.remove();
});

it('custom key values are rendered as plain text in CSV, FOCUS and the table', async () => {
  const [csv, focus, table] = await Promise.all(
    ['--by label:example.com/Team,tag:job --csv', '--focus', '--by tag:job'].map(usage),
  );
  expect(csv).toMatch(/^label:example.com\/Team,tag:job,calls.*\r\nsales,"'=cmd\|""a"",b2J",2,0,1,/);
  expect(focus).toContain('""label:example.com/Team"":""sales"",""tag:job"":""a,b=c""}"');
  expect(table).toMatch(/^=cmd\|"a",b2J +2 /m);
});

it('explain shows the custom key values and the override amount', async () => {
  const { out } = await flyball(['explain', deniedId, '--url', serve.url]);
  expect(out).toContain('\nwith label:example.com/Team sales, tag:job =cmd|"a",b2J\n');
  expect(out).toContain('jobs: 2 requests');
});

it('explain points from an unknown decision to a command that lists the denial', async () => {
  const { err } = await flyball(['explain', deniedId.replace(/^../, '00'), '--url', serve.url]);
  const [, command = ''] = /run: flyball (.*)/.exec(err) ?? [];
  const { out } = await flyball(command.replace('NAME', 'unknown').split(' '));
  expect(out).toMatch(/^BUDGET_EXHAUSTED +test\/jobs +1 /m);
});

it('budget --key accepts a value that contains a comma, and prints it shell-quoted', async () => {
  const words = ['budget', 'add', 'test/jobs', '1', '--key', 'tag:job=a,b=c'];
  const { out, err } = await flyball(words, { env: { XDG_STATE_HOME: folder.path } });
  expect(out + err).toContain(
    "--key 'label:example.com/Team=sales' --key 'tag:job=a,b=c' was increased by 1",
  );
});
