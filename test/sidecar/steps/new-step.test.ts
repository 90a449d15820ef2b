// A new admission step needs only this code and a row in sidecar/steps/steps.ts.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { matchesTool } from '../../../core/policy/agent-tools.ts';
import type { AdmissionStep } from '../../../sidecar/call/admission-step.ts';
import { denial } from '../../../sidecar/call/denials.ts';
import { arriving, planOf, requestOf } from '../../core/action/tool-calls.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { REPEATABLE, startAdmitting } from '../admitting.ts';

const CLOSED = denial('FORBIDDEN', 'TOOL_RESTRICTED', 'Deploys wait for the window.');

/** Holds deploys until `opensMs`, and denies those that cannot wait that long. */
function deployWindow(nowMs: () => number, opensMs: number): AdmissionStep {
  return {
    judgesTools: true,
    begin: (admission) => ({
      judge: () => {
        const call = admission.calls.find(({ request }) => matchesTool(['deploy'], request.call.toolNames));
        const forMs = opensMs - nowMs();
        if (call === undefined || forMs <= 0) return undefined;
        return forMs > admission.deadline.remainingForRule(call.request.hold)
          ? { kind: 'deny', call, denial: CLOSED }
          : { kind: 'wait', call, waitsFor: 'rule', forMs };
      },
    }),
  };
}

function startWindow(spec: object = { restrictedTools: ['other'] }) {
  const clock = new VirtualClock();
  const { governor, submit } = startAdmitting(clock, { steps: [deployWindow(clock.nowMs, 10_000)] });
  governor.apply(planOf(spec));
  const results: string[] = [];
  const send = (tools: string[], maxHoldMs = 15_000) =>
    submit(
      tools.map((tool) => ({
        ...requestOf(arriving(tool)),
        ...REPEATABLE,
        hold: { maxHoldMs, prefersHold: true },
      })),
      (result) => {
        const what = result.kind === 'allowed' ? 'allowed' : result.recorded.denial.reason;
        results.push(`${what} at ${Math.round(clock.nowMs() / 1_000)}`);
      },
    );
  const pass = (seconds: number): void => clock.advance(seconds * 1_000);
  return { clock, governor, results, send, pass };
}

it('the example in the AdmissionStep documentation matches the step tested here', () => {
  const contract = readFileSync(new URL('../../../sidecar/call/admission-step.ts', import.meta.url), 'utf8');
  const example = /```ts\n(.*?) \* ```/s.exec(contract)?.[1]?.replaceAll(/^ \* /gm, '');
  const tested = /^function deployWindow.*?^}\n/ms.exec(readFileSync(import.meta.filename, 'utf8'))?.[0];
  expect(example).toContain('AdmissionStep');
  expect(example).toBe(tested);
});

it('a custom step can hold and deny calls, while other calls are allowed immediately', () => {
  const { results, send, pass } = startWindow();
  send(['deploy']);
  send(['deploy'], 5_000);
  send(['search']);
  pass(11);
  expect(results).toEqual(['TOOL_RESTRICTED at 0', 'allowed at 0', 'allowed at 10']);
});

it('a step that checks tools enables tool call parsing, including in responses', () => {
  const { active } = startWindow({ limits: [{ name: 'a', unit: 'Concurrency', max: 1 }] }).governor;
  expect([
    active.policies.toolPolicies.hasToolRules,
    active.hasToolRules,
    active.readsToolCallsInResponses,
  ]).toEqual([false, true, true]);
});

it("a step's hold ends when the caller disconnects, and the current rules apply after it", () => {
  const { clock, governor, results, send, pass } = startWindow();
  const timers = clock.timerCount;
  send(['deploy']).abandon();
  expect(clock.timerCount).toBe(timers);
  send(['deploy']);
  governor.apply({ ...planOf({ restrictedTools: ['deploy'] }), revision: 2 });
  pass(11);
  expect(results).toEqual(['TOOL_RESTRICTED at 10']);
});

it("a step's hold shares one deadline with the request's other holds", () => {
  const { results, send, pass } = startWindow({
    limits: [{ name: 'slow', unit: 'ToolCalls', per: ['tool'], rates: [{ limit: 1, window: '10s' }] }],
  });
  pass(9);
  send(['mail']);
  pass(0.5);
  send(['deploy', 'mail'], 5_000);
  send(['deploy', 'mail'], 9_600);
  pass(20);
  expect(results).toEqual(['allowed at 9', 'TOOL_RATE_EXCEEDED at 10', 'allowed at 19']);
});
