// What an approver sees of a long call, and where an approval is valid.

import { describe, expect, it } from 'vitest';
import { approvalRulesOf } from '../../../../core/approvals/approval-rules.ts';
import { ROUTES } from '../../../../lib/admin/admin.ts';
import { CALLS_PREFIX } from '../../../../operator/approvals/etcd-approval-store.ts';
import { takeBackup } from '../../../../operator/backup/backup.ts';
import { showWholeCallOf, toCallQuestion } from '../../../../sidecar/steps/approvals/call-question.ts';
import { fromModel, planOf } from '../../../core/action/tool-calls.ts';
import { createMemoryStore } from '../../../operator/store/memory-store.ts';
import { sendCall } from '../../../send-call.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { startRecorder } from '../../tasks/world.ts';
import { ask, PLAIN, startScripted } from '../model-tools/forms.ts';
import { HASTY, PERSON, pay, payments, personAt, startAsking, startFleet } from './world.ts';

const clock = useVirtualTime();

const NOTES = '- Move a helper into its own module.\n'.repeat(60);

it.each([
  [
    { tools: ['action:Push'] },
    'Bash',
    { command: `git commit -m "${NOTES}" && git push --force origin main` },
    'git push --force origin main',
  ],
  [
    { tools: ['action:DeleteFiles'] },
    'Bash',
    { command: `echo "${NOTES}"; sh -c 'rm -rf "my src"'; echo "${NOTES}"` },
    'rm -rf "my src"',
  ],
  [
    { tools: ['action:DeleteData'] },
    'execute_sql',
    { query: `${'select 1;\n'.repeat(200)}DROP TABLE users;` },
    'DROP TABLE users',
  ],
  [
    { tools: ['Bash'], when: 'call.args.command.contains("destroy")' },
    'Bash',
    { command: `echo "${NOTES}"; terraform destroy -auto-approve` },
    'terraform destroy -auto-approve',
  ],
])('a shortened request begins with the part that matched %j', (approval, tool, args, part) => {
  const rules = approvalRulesOf(planOf({ requireApproval: [approval] }).tools);
  const [question] = rules.map((rule) => toCallQuestion({ call: fromModel(tool, args) }, rule, rules));
  expect(question?.shown).toMatch(/^\[MATCHED: .*\[CUT: /);
  expect(question?.shown.slice(0, 400)).toContain(`${part}] `);
  expect(question?.shown.length).toBeLessThanOrEqual(1_000);
});

describe('a call that is too long to show whole', () => {
  const HUGE = 'x '.repeat(100_000);
  const MANY = Array.from({ length: 6 }, (_, at) => `user${at}@evil.org`).join(' ');

  function askAbout(approval: object, tool: string, args: Record<string, unknown>) {
    const rules = approvalRulesOf(planOf({ requireApproval: [approval] }).tools);
    const request = { call: fromModel(tool, args) };
    expect(rules.map((rule) => rule.appliesTo(request.call))).toEqual([true]);
    const [question] = rules.map((rule) => toCallQuestion(request, rule, rules));
    return question && [question.shown, showWholeCallOf(request)];
  }

  it.each([
    [{ tools: ['Write'] }, 'Write', { content: HUGE }],
    [{ tools: ['action:SendMail'] }, 'send_email', { body: HUGE }],
    [{ tools: ['pay'], when: 'call.args.order.amount > 9' }, 'pay', { order: { amount: 10, memo: HUGE } }],
    [{ tools: ['Write'], when: 'has(call.args.text) && size(call.args.text) > 9' }, 'Write', { text: HUGE }],
    [{ tools: ['send'], when: 'call.hasUnknownAddress' }, 'send', { to: 'eve@evil.org', body: HUGE }],
  ])('says so, and can be approved if what matched is shown: %j', (approval, tool, args) => {
    const [shown, whole] = askAbout(approval, tool, args) ?? [];
    for (const text of [shown, whole])
      expect(text).toMatch(/^\[TOO LONG TO SHOW WHOLE: 200,0\d\d characters\] /);
    expect(whole?.length).toBeLessThanOrEqual(150_000);
  });

  it.each([
    [
      { tools: ['run'], when: 'call.args.job.text.contains("destroy")' },
      'run',
      { job: { text: `${HUGE}destroy` } },
    ],
    [{ tools: ['run'], when: 'call.args["a-b"].endsWith("rm")' }, 'run', { 'a-b': `${HUGE}rm` }],
    [{ tools: ['action:ForcePush'] }, 'Bash', { command: `git push origin ${HUGE}--force` }],
    [
      { tools: ['action:DeleteData'] },
      'execute_sql',
      { query: `${'select 1;\n'.repeat(20_000)}DROP TABLE a` },
    ],
    [{ tools: ['send'], when: 'call.hasUnknownAddress' }, 'send', { body: HUGE + MANY }],
  ])('cannot be approved if what matched may be hidden: %j', (approval, tool, args) => {
    expect(askAbout(approval, tool, args)).toBeUndefined();
  });
});

it.each([
  [
    'many other pushes',
    `${Array.from({ length: 10 }, (_, at) => `git push origin feature-${at}-${'x'.repeat(40)}`).join(';')}; echo "${NOTES}"; git push --force origin main`,
  ],
  ['a long list of branches', `git push origin ${'feature '.repeat(200)}--force`],
  ['a long list on both sides', `git push origin ${'feature '.repeat(200)}--force ${'fix '.repeat(200)}`],
])('a forced push is shown behind %s', (_, command) => {
  const rules = approvalRulesOf(planOf({ requireApproval: [{ tools: ['action:Push'] }] }).tools);
  const [question] = rules.map((rule) =>
    toCallQuestion({ call: fromModel('Bash', { command }) }, rule, rules),
  );
  expect(question?.shown.slice(0, 400)).toMatch(/force/i);
  expect(question?.shown.length).toBeLessThanOrEqual(1_000);
});

describe('the whole call', () => {
  const LONG = { amount: 500, memo: `${'x'.repeat(100_000)}the end` };

  async function readCall(origin: string, id: string): Promise<string | undefined> {
    const { toPath, parseBody } = ROUTES.approvalCall;
    return parseBody(await (await fetch(origin + toPath(id))).json(), id);
  }

  it('is available until the verdict, and is in no list or event', async () => {
    const asking = await startAsking();
    const paying = pay(asking, LONG, { query: '?to=ann' });
    const request = await asking.person.next();
    expect(await readCall(asking.url, request.id)).toBe(
      `POST /make_payment?to=ann ${JSON.stringify({ amount: 500, to: 'ann', memo: LONG.memo })}`,
    );
    expect(JSON.stringify([request, asking.told])).not.toContain('the end');
    await asking.person.answer(request.id, true);
    expect([await paying, await readCall(asking.url, request.id)]).toEqual(['paid', undefined]);
  });

  it('says at every replica that it is cut, also if each character takes three bytes', async () => {
    const { sidecars, replicas, person } = await startFleet(
      payments(['{name: a, unit: Concurrency, per: [pod], max: 9}']),
    );
    const huge = { amount: 500, memo: '語'.repeat(200_000) };
    expect(await pay(sidecars[0], huge, { headers: HASTY })).toBe('APPROVAL_PENDING');
    const { id } = await person.next();
    for (const { healthPort } of replicas)
      expect(await readCall(`http://127.0.0.1:${healthPort}`, id)).toMatch(
        /^\[TOO LONG [^語]*語{130000,}\[CUT: /,
      );
  });

  it('is available at every replica, is not backed up, and is deleted with the verdict', async () => {
    const { world, sidecars, replicas, person } = await startFleet(
      payments(['{name: a, unit: Concurrency, per: [pod], max: 9}']),
    );
    expect(await pay(sidecars[0], LONG, { headers: HASTY })).toBe('APPROVAL_PENDING');
    const { id } = await person.next();
    for (const { healthPort } of replicas)
      expect(await readCall(`http://127.0.0.1:${healthPort}`, id)).toContain(LONG.memo);
    const store = createMemoryStore(clock, world.keys);
    expect(JSON.stringify(await takeBackup(store, 0))).not.toContain('the end');
    await person.answer(id, false);
    expect((await store.read(CALLS_PREFIX)).entries).toEqual([]);
    await store.close();
  });
});

describe("with several tool servers, the approval of a model's call", () => {
  const BIG = { amount: 500 };

  async function startTwoServers() {
    const { url } = await startRecorder((response) => response.end('{}'));
    const governed = await startScripted(payments(), PERSON, [
      ['bank', url],
      ['other', url],
    ]);
    const person = personAt(governed.url);
    const approveInResponse = async (name: string): Promise<void> => {
      void governed.answer({ content: [{ type: 'tool_use', id: 't', name, input: BIG }] });
      const asking = ask(governed, PLAIN.anthropic);
      await person.answerNext(true);
      await asking;
    };
    const send = async (server: string): Promise<number> =>
      (await sendCall(`${governed.url}/upstream/${server}/make_payment`, JSON.stringify(BIG), HASTY)).status;
    return { person, approveInResponse, send };
  }

  it('is valid only at the server that the tool is named after', async () => {
    const { approveInResponse, send } = await startTwoServers();
    await approveInResponse('mcp__bank__make_payment');
    expect([await send('other'), await send('bank')]).toEqual([429, 200]);
  });

  it('is valid at a server once a person has approved the same call there', async () => {
    const { person, approveInResponse, send } = await startTwoServers();
    await approveInResponse('make_payment');
    expect(await send('bank')).toBe(429);
    await person.answerNext(true);
    expect(await send('bank')).toBe(200);
    await approveInResponse('make_payment');
    expect([await send('other'), await send('bank'), await send('bank')]).toEqual([429, 200, 429]);
  });
});
