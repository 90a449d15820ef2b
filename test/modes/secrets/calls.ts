// The calls that are made in every mode. Run this file as the agent of `flyball run`: it reads `Secrets` as a line of JSON,
// prints an `AgentReport` as another, and exits when its input ends.

import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { sendCall } from '../../send-call.ts';

/** What the agent has from elsewhere than Flyball. */
export type Secrets = Readonly<
  Record<'bot' | 'hook' | 'query' | 'prompt' | 'userToken' | 'callback', string>
>;

/** `outcomes` has the status and the reason of each call. `seen` has every response, and the agent's views. */
export type CallReport = { readonly outcomes: Readonly<Record<string, string>>; readonly seen: string };

export type AgentReport = CallReport & { readonly env: NodeJS.ProcessEnv };

type Headers = Readonly<Record<string, string>>;

/** Makes calls that pass, wait and fail at the sidecar `base`. `credentials` are sent with each. */
export async function makeCalls(base: string, secrets: Secrets, credentials: Headers): Promise<CallReport> {
  const outcomes: Record<string, string> = {};
  let seen = '';
  const call = async (name: string, path: string, body?: object, headers: Headers = {}): Promise<void> => {
    const [url, sent] = [`${base}${path}?key=${secrets.query}`, { ...credentials, ...headers }];
    const response = await (body ? sendCall(url, body, sent) : fetch(url, { headers: sent }));
    const text = await response.text();
    const reason = response.ok ? '' : (/"reason":"(\w+)"/.exec(text)?.[1] ?? '');
    outcomes[name] = `${response.status} ${reason}`.trim();
    seen += `${JSON.stringify([...response.headers])}${text}\n`;
  };
  const bot = `/upstream/chat/bot1234567890:${secrets.bot}`;
  const message = {
    model: 'claude-sonnet-4-5',
    max_tokens: 100,
    messages: [{ role: 'user', content: secrets.prompt }],
  };
  const tools = [{ name: 'erase', input_schema: { type: 'object' } }];
  await call('model', '/anthropic/v1/messages', message);
  await call('withheld tool call', '/anthropic/v1/messages', { ...message, tools });
  await call('rejected key', '/anthropic/v1/messages', { ...message, model: 'claude-haiku-4-5' });
  await call('tool', `${bot}/send`, {});
  await call('webhook', `/upstream/chat/services/T0/B0/${secrets.hook}`, {});
  await call('first of a rate', `${bot}/paced`, {});
  await call('held', `${bot}/paced`, {});
  await call('first of a budget', `${bot}/scarce`, {});
  await call('over budget', `${bot}/scarce`, {});
  await call('restricted', `${bot}/erase`, {});
  await call('awaits approval', `${bot}/pay/42`, {}, { 'x-stainless-timeout': '0.02' });
  await call(
    'task',
    `${bot}/report`,
    {},
    { prefer: 'respond-async, wait=0', 'flyball-callback': secrets.callback },
  );
  await call('unreachable', `/upstream/down/${secrets.hook}`, {});
  await call('reset', `${bot}/reset`, {});
  await call('unknown upstream', `/upstream/${secrets.hook}/send`, {});
  await call('unknown route', `/bot1234567890:${secrets.bot}/send`, {});
  await call('malformed', `${bot}/%zz`, {});
  for (const view of ['about', 'limits', 'usage', 'tasks']) await call(view, `/v1/${view}`);
  return { outcomes, seen };
}

if (import.meta.main) {
  const { env } = process;
  const [line] = await once(createInterface({ input: process.stdin }), 'line');
  const secrets: Secrets = JSON.parse(line);
  const credentials = { 'x-api-key': env.ANTHROPIC_API_KEY ?? '', 'flyball-user-token': secrets.userToken };
  const report: AgentReport = { ...(await makeCalls(env.FLYBALL_URL ?? '', secrets, credentials)), env };
  process.stdout.write(`${JSON.stringify(report)}\n`);
}
