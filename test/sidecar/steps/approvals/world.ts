// An approver and a mock bank, for sidecars whose policies require approval. Everything is stopped when the test ends.

import { onTestFinished } from 'vitest';
import type { Approval, RememberScope } from '../../../../core/approvals/approval.ts';
import { ROUTES } from '../../../../lib/admin/admin.ts';
import { ControlWorld, type StartOptions } from '../../../operator/control-world.ts';
import { sendCall } from '../../../send-call.ts';
import { type Governed, type GovernedOptions, policyOf } from '../../governed.ts';
import { startRecorder } from '../../tasks/world.ts';
import { until } from '../../until.ts';
import { start } from '../model-tools/forms.ts';

const WIDE = '{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}';

/** Payments above 100 need an approval. */
export function payments(limits: readonly string[] = [WIDE], rest = ''): string {
  return policyOf(
    limits,
    `  requireApproval: [{tools: [make_payment], when: 'call.args.amount > 100'}]\n${rest}`,
  );
}

/** Like `payments`, but nobody waits for the verdict. */
export function deferredPayments(limits?: readonly string[]): string {
  return payments(limits).replace("> 100'}", "> 100', defer: true}");
}

/** Calls with an unknown address need an approval. */
export const ADDRESS_POLICY = policyOf(
  ['{name: calls, unit: Concurrency, per: [pod], max: 9}'],
  '  requireApproval: [{tools: [make_payment], when: call.hasUnknownAddress}]\n',
);

/** Headers that let a call be held for a minute, or for 5 ms. */
export const PATIENT = { 'x-stainless-timeout': '600' };
export const HASTY = { 'x-stainless-timeout': '0.02' };

const CODE = '7K3QM-X92PD';

/** Sidecar components that let `personAt` submit verdicts. */
export const PERSON = { confirmation: { kind: 'code', code: CODE } } as const;

/** Creates an approver's client for the approvals API at this origin. */
export function personAt(origin: string) {
  const list = async (): Promise<Approval[]> =>
    (await fetch(`${origin}/v1/approvals`)).json() as Promise<Approval[]>;
  /** Waits for an open request and returns the oldest. */
  const next = async (): Promise<Approval> =>
    (await until(async () => (await list()).find(({ state }) => state === 'open'), Boolean)) as Approval;
  const answer = (id: string, isYes: boolean, amount?: string, code = CODE): Promise<Response> =>
    fetch(origin + ROUTES.answer.toPath({ id, isYes, amount, by: 'bob' }), {
      method: 'POST',
      headers: { 'flyball-code': code },
    });
  const answerNext = async (isYes: boolean, amount?: string): Promise<Approval> => {
    const request = await next();
    await answer(request.id, isYes, amount);
    return request;
  };
  /** Approves a request for later calls too, and resolves to the outcome. */
  const remember = async (id: string, scope: RememberScope, code = CODE): Promise<unknown> => {
    const path = ROUTES.answer.toPath({ id, isYes: true, remember: scope, by: 'bob' });
    return (await fetch(origin + path, { method: 'POST', headers: { 'flyball-code': code } })).json();
  };
  return { list, next, answer, answerNext, remember };
}

/** Starts a sidecar with the upstream `bank`. `told` collects the messages sent to its terminal. */
export async function startAsking(options: Partial<GovernedOptions> = {}) {
  const bank = await startRecorder((response) => response.end('{}'));
  const told: unknown[] = [];
  const governed = await start({
    policies: payments(),
    ...options,
    settings: { upstreams: new Map([['bank', bank.url]]), ...options.settings },
    parts: PERSON,
    onEvent: (event) => event.kind === 'approval-asked' && told.push(event.asked),
  });
  return { ...governed, bank, told, person: personAt(governed.url) };
}

/** Two replicas on one store, and a sidecar that initially connects to each. */
export async function startFleet(
  policies: string,
  options: StartOptions = {},
  ofSidecars: Partial<GovernedOptions> = {},
) {
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const replicas = [await world.start(policies, options), await world.start(policies, options)] as const;
  const startAt = async (address: string, pod: string) => {
    const control = { addresses: [address], isEncrypted: false };
    const asking = await startAsking({
      ...ofSidecars,
      policies: undefined,
      settings: { control },
      workload: { pod },
    });
    await until(
      async () => (await fetch(`http://127.0.0.1:${asking.sidecar.healthPort}/readyz`)).ok,
      Boolean,
    );
    return asking;
  };
  const sidecars = await Promise.all([
    startAt(replicas[0].address, 'one'),
    startAt(replicas[1].address, 'two'),
  ]);
  return { world, replicas, sidecars, person: personAt(`http://127.0.0.1:${replicas[1].healthPort}`) };
}

/** Makes a payment. Resolves to the denial reason or `paid`. */
export async function pay(
  { url }: Pick<Governed, 'url'>,
  args: object | string,
  {
    headers = PATIENT,
    query = '',
    signal,
  }: { headers?: Record<string, string>; query?: string; signal?: AbortSignal } = {},
): Promise<string> {
  const body = typeof args === 'string' ? args : JSON.stringify(args);
  const response = await sendCall(`${url}/upstream/bank/make_payment${query}`, body, headers, signal);
  await response.text();
  return response.headers.get('flyball-reason') ?? 'paid';
}

/** Resolves once the given number of calls are waiting for approval. */
export async function untilParked({ metrics }: Pick<Governed, 'metrics'>, calls: number): Promise<void> {
  await until(metrics, (text) => text.includes(`\nflyball_approval_waiting_calls ${calls}\n`));
}
