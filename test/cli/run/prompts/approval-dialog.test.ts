import { expect, it } from 'vitest';
import { askForVerdicts } from '../../../../cli/run/prompts/approval-dialog.ts';
import { ADDRESS_POLICY, HASTY, pay, startAsking } from '../../../sidecar/steps/approvals/world.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';

useVirtualTime();

/** Opens a request for a payment, and types these lines at the prompt. */
async function typeVerdict(args: object, lines: string[]) {
  const asking = await startAsking({ policies: ADDRESS_POLICY });
  await pay(asking, args, { headers: { ...HASTY, 'flyball-session': 'one' } });
  const said: string[] = [];
  const prompt = {
    say: (line: string) => void said.push(line),
    ask: async () => lines.shift() ?? '',
    columns: Number.POSITIVE_INFINITY,
    hasLeft: () => false,
  };
  await askForVerdicts({ ...asking.sidecar.approvals, held: () => [] }, false, prompt);
  return { screen: said.join('\n'), verdicts: await asking.person.list() };
}

it.each([
  ['y', undefined],
  ['s', 'session'],
  ['A', 'always'],
])('"%s" approves a call, after showing what each scope would allow', async (typed, remember) => {
  const { screen, verdicts } = await typeVerdict({ to: 'ann@acme.org' }, [typed]);
  expect(screen).toContain('"always" allows ann@acme.org in all sessions');
  expect(screen).toContain('Type "y" to approve, "s" for "session", "a" for "always", or "n" to deny.');
  expect(verdicts.map((each) => [each.state, each.remember])).toEqual([['approved', remember]]);
});

it('does not offer or accept "always" for a shared host', async () => {
  const { screen, verdicts } = await typeVerdict({ url: 'https://pastebin.com/a' }, ['a']);
  expect(screen).not.toContain('always');
  expect(verdicts).toMatchObject([{ state: 'open' }]);
});

it('"v" shows the whole of a shortened call, and decides nothing', async () => {
  const args = { to: 'ann@acme.org', memo: `${'x'.repeat(5_000)} the end` };
  expect((await typeVerdict(args, [])).screen).toMatch(/CUT: .*\n *to see the whole call, type "v"/);
  const { screen, verdicts } = await typeVerdict(args, ['v']);
  expect(screen).toContain(args.memo);
  expect(verdicts).toMatchObject([{ state: 'open' }]);
});
