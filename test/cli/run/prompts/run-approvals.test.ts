import { expect, it, onTestFinished } from 'vitest';
import type { CommandSidecarOptions } from '../../../../cli/run/command-sidecar.ts';
import { watchOwnApprovals } from '../../../../cli/run/prompts/run-approvals.ts';
import { Suspension } from '../../../../cli/run/prompts/suspension.ts';
import { HASTY, pay, startAsking } from '../../../sidecar/steps/approvals/world.ts';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';

useVirtualTime();

it('the status line names a request that is no longer held, until it is decided', async () => {
  const asking = await startAsking();
  let reminder: string | undefined;
  const remind = (_: string, text: string | undefined): void => {
    reminder = text;
  };
  const options = { settings: {}, terminal: { remind } } as CommandSidecarOptions;
  const watch = watchOwnApprovals(options, new Suspension({}, false), () => asking.sidecar.approvals);
  onTestFinished(watch.close);
  await pay(asking, { amount: 500 }, { headers: HASTY });
  watch.asked();
  await idle();
  const { id } = await asking.person.next();
  expect(reminder).toMatch(
    new RegExp(`still needs approval of the tool make_payment .*flyball approve ${id}$`),
  );
  await asking.person.answer(id, true);
  watch.decided(id);
  await idle();
  expect(reminder).toBeUndefined();
});
