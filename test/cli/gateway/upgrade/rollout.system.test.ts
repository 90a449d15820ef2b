// A gateway of the real 0.7 is upgraded under load, from clients with a base URL and from joined runs.

import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { sendCall } from '../../../send-call.ts';
import { policyOf } from '../../../sidecar/governed.ts';
import { until } from '../../../sidecar/until.ts';
import { BUILD_MS, buildRelease } from '../../../upgrade/release.ts';
import { FLYBALL, nodeCommand } from '../../flyball.ts';
import { type MixedGateway, prepareMixedGateway } from './mixed-gateway.ts';

const POLICY = policyOf([
  '{name: slots, unit: Concurrency, max: 20}',
  '{name: spend, per: [user], unit: OutputTokens, budget: {limit: 10M, period: Total}}',
  '{name: replica, per: [pod], unit: Concurrency, max: 100}',
]);
const USERS = ['ann', 'ben', 'cleo', 'dan'];
const MESSAGE = { model: 'claude-sonnet-4-5', max_tokens: 8, messages: [{ role: 'user', content: 'hello' }] };

/** Calls until its input ends, without retries. Prints each status. */
const AGENT = `
  let isOver = false;
  process.stdin.on('end', () => (isOver = true)).resume();
  const headers = { 'content-type': 'application/json', 'x-api-key': process.env.ANTHROPIC_API_KEY ?? '' };
  const body = JSON.stringify(${JSON.stringify({ ...MESSAGE, stream: true })});
  while (!isOver) {
    const response = await fetch(process.env.ANTHROPIC_BASE_URL + '/v1/messages', { method: 'POST', headers, body });
    const text = await response.text();
    console.log(text.includes('message_stop') ? response.status : text);
  }`;

let released: string;
beforeAll(async () => {
  released = await buildRelease();
}, BUILD_MS);

async function startReleased(): Promise<MixedGateway> {
  const gateway = await prepareMixedGateway(POLICY);
  onTestFinished(gateway.close);
  await gateway.startControlPlane(released);
  await Promise.all(['a', 'b'].map((name) => gateway.startReplica(name, released)));
  return gateway;
}

/** Streams a call, and returns the whole stream. Rejects unless it has the event `last`. */
async function stream(url: URL, token: string, body: object, last: string): Promise<string> {
  const response = await sendCall(url, { ...body, stream: true }, { authorization: `Bearer ${token}` });
  const text = await response.text();
  if (!text.includes(`event: ${last}`)) throw new Error(`${response.status} from ${url.pathname}: ${text}`);
  return text;
}

/** Creates a response, and returns its id. Rejects if the provider does not know the previous one. */
async function respond(base: URL | undefined, token: string, previous?: string): Promise<string> {
  const body = { model: 'gpt-5-mini', input: 'next', previous_response_id: previous };
  const text = await stream(new URL('/openai/v1/responses', base), token, body, 'response.completed');
  return /"id":"(resp_[^"]+)"/.exec(text)?.[1] ?? '';
}

async function statusesAtReplicas({ replicas }: MixedGateway, token: string): Promise<string> {
  const headers = { authorization: `Bearer ${token}`, connection: 'close' };
  const responses = [...replicas.values()].map((url) => fetch(new URL('/v1/usage', url), { headers }));
  return [...new Set((await Promise.all(responses)).map(({ status }) => status))].join();
}

/** The name of the replica that serves this token's user. */
async function replicaOf(base: URL | undefined, token: string): Promise<string> {
  const headers = { authorization: `Bearer ${token}`, connection: 'close' };
  return (
    /"pod":\s*"(\w+)"/.exec(await (await fetch(new URL('/v1/limits', base), { headers })).text())?.[1] ?? ''
  );
}

/** Continues one conversation for each token until `end`. Each turn also streams a slow message. */
function startConversations({ url }: MixedGateway, tokens: readonly string[]) {
  const failures: string[] = [];
  const conversations = tokens.map((token) => ({ token, turns: 0, id: undefined as string | undefined }));
  let isOver = false;
  const loops = conversations.map(async (conversation) => {
    while (!isOver) {
      try {
        conversation.id = await respond(url, conversation.token, conversation.id);
        await stream(new URL('/anthropic/v1/messages', url), conversation.token, MESSAGE, 'message_stop');
      } catch (error) {
        failures.push(`${error} ${(error as Error).cause ?? ''}`);
      }
      conversation.turns += 1;
    }
  });
  const end = async () => {
    isOver = true;
    await Promise.all(loops);
  };
  onTestFinished(end);
  /** Resolves once every conversation has had five more turns. */
  const proceed = () =>
    Promise.all(
      conversations.map((conversation) => {
        const goal = conversation.turns + 5;
        return until(
          () => conversation.turns,
          (turns) => turns >= goal,
        );
      }),
    );
  return { conversations, failures, proceed, end };
}

/** Starts a joined run of each version. The returned function ends them, and resolves to the results of their calls. */
async function startRuns(gateway: MixedGateway) {
  const runs = await Promise.all(
    Object.entries({ old: released, new: FLYBALL }).map(async ([user, program]) => {
      const run = gateway.join(program, user, (await gateway.sign(user, released)).token, nodeCommand(AGENT));
      await run.printed('200');
      return run;
    }),
  );
  return async () => {
    for (const run of runs) run.process.stdin?.end();
    const ends = await Promise.all(runs.map(({ finished }) => finished));
    return ends.flatMap(({ code, out, err }) => (code === 0 ? out.trim().split('\n') : err));
  };
}

it.each([
  { rollout: 'starts each new replica first', steps: ['start c', 'stop a', 'start d', 'stop b'] },
  { rollout: 'restarts each replica in place', steps: ['stop a', 'start a', 'stop b', 'start b'] },
])('an upgrade from 0.7 that $rollout fails no call, and keeps a revocation', async ({ steps }) => {
  const gateway = await startReleased();
  const [revoked, ...signed] = await Promise.all([
    gateway.sign('eve', released),
    ...USERS.map((user) => gateway.sign(user, released)),
  ]);
  expect(await statusesAtReplicas(gateway, revoked.token)).toBe('200');
  expect(await revoked.revoke()).toMatchObject({ code: 0 });
  await expect.poll(() => statusesAtReplicas(gateway, revoked.token)).toBe('401');
  const tokens = signed.map(({ token }) => token);
  const { conversations, failures, proceed, end } = startConversations(gateway, tokens);
  const endRuns = await startRuns(gateway);
  await proceed();

  await gateway.startControlPlane(FLYBALL);
  for (const step of steps) {
    const [verb, name = ''] = step.split(' ');
    await (verb === 'start' ? gateway.startReplica(name, FLYBALL) : gateway.stop(name));
    expect(await statusesAtReplicas(gateway, revoked.token), step).toBe('401');
    await proceed();
    // Old and new replicas that failed to talk would each serve every user.
    for (const token of tokens) {
      const serving = await Promise.all([...gateway.replicas.values()].map((url) => replicaOf(url, token)));
      expect([...new Set(serving)], step).toEqual([expect.stringMatching(/^[a-d]$/)]);
    }
    expect(failures, step).toEqual([]);
  }
  await end();
  const ofRuns = await endRuns();
  expect(new Set(ofRuns)).toEqual(new Set(['200']));

  const turns = conversations.reduce((sum, { turns }) => sum + turns, 0);
  expect(failures).toEqual([]);
  expect([gateway.account.received.length, gateway.provider.meter.total().calls]).toEqual([
    turns,
    turns + ofRuns.length,
  ]);
  // The ids are still sealed to their creators.
  await expect(respond(gateway.url, tokens[1] ?? '', conversations[0]?.id)).rejects.toThrow('404');
});
