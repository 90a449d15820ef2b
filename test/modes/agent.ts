// The agent of every cell. It calls both providers, and prints an `AgentReport` as one line.

import { spawnSync } from 'node:child_process';
import { sendCall } from '../send-call.ts';
import { CEILINGS, PROVIDERS, type ProviderReport, type ScenarioProvider, TOOLS } from './scenario.ts';

export type AgentOptions = {
  readonly agent: string;
  readonly isCaptured: boolean;
  readonly forwardProxy: boolean | undefined;
  /** Whether a child process then connects directly to the providers, until standard input ends. */
  readonly bypasses: boolean | undefined;
};

const options: AgentOptions = JSON.parse(process.argv[2] ?? '');
const { env } = process;

/** The address that OpenAI's SDK uses, or for DeepSeek the one that the manual gives. */
function baseUrlOf({ name, host }: ScenarioProvider): string {
  if (name === 'openai') return env.OPENAI_BASE_URL ?? `https://${host}/v1`;
  return options.isCaptured ? `https://${host}/v1` : `${env.FLYBALL_URL}/${name}/v1`;
}

async function chat(provider: ScenarioProvider, body: object, baseUrl = baseUrlOf(provider)) {
  try {
    const response = await sendCall(
      `${baseUrl}/chat/completions`,
      JSON.stringify({
        messages: [{ role: 'user', content: options.agent }],
        max_tokens: 100,
        ...body,
      }),
      {
        'content-type': 'application/json',
        authorization: `Bearer ${env[provider.keyVariable]}`,
        // The cells share a state folder, so each has its own plan.
        'chatgpt-account-id': options.agent,
      },
    );
    const text = await response.text();
    if (response.ok) return { result: 'ok', message: JSON.parse(text).choices[0].message };
    return { result: response.headers.get('flyball-reason') ?? `${response.status} ${text}` };
  } catch (error) {
    return { result: describeError(error) };
  }
}

function describeError(error: unknown): string {
  return error instanceof Error && error.cause !== undefined ? describeError(error.cause) : String(error);
}

async function callProvider(provider: ScenarioProvider): Promise<ProviderReport> {
  const { models, host, key } = provider;
  const call = async (model: string, baseUrl?: string) => (await chat(provider, { model }, baseUrl)).result;
  const usePlan = async (usedPercent: number) =>
    (await chat(provider, { model: models.other, usedPercent })).result;
  const tools = Object.values(TOOLS).map((name) => ({ type: 'function', function: { name } }));
  const { message, result } = await chat(provider, { model: models.other, tools });
  return {
    limited: [await call(models.limited), await call(models.limited), await call(models.limited)],
    budgeted: [await call(models.budgeted), await call(models.budgeted)],
    forbidden: await call(models.forbidden),
    proxied: options.forwardProxy ? await call(models.forbidden, `https://${host}/v1`) : undefined,
    planned: [await usePlan(CEILINGS.ofFlag), await usePlan(CEILINGS.ofPolicy), await usePlan(100)],
    toolCalls: message?.tool_calls.map((each: (typeof tools)[number]) => each.function.name) ?? [result],
    hasRealKey: JSON.stringify(env).includes(key),
  };
}

const reports = await Promise.all(PROVIDERS.map(async (each) => [each.name, await callProvider(each)]));
process.stdout.write(`${JSON.stringify(Object.fromEntries(reports))}\n`, () => {
  const sockets = PROVIDERS.map(({ host }, at) => `${3 + at}<>/dev/tcp/${host}/443`).join(' ');
  if (options.bypasses) spawnSync('bash', ['--norc', '-c', `exec ${sockets}; read`], { stdio: 'inherit' });
});
