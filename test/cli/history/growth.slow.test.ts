// Gradual growth in the usage history of one machine.

import { expect, it, onTestFinished } from 'vitest';
import { openHistory } from '../../../lib/history/sqlite-history.ts';
import { createFolder } from '../../folder.ts';
import { growingSums } from '../../lib/history/sums.ts';
import { startSlack } from '../../lib/notices/mock-slack.ts';
import { watching } from '../../sidecar/steps/runaways/loops.ts';
import { flyball, runWords, startServe } from '../flyball.ts';

const NOTICE = 'Weekly usage has grown: the model gpt-5 at openai from 70';

async function createMachine() {
  const folder = createFolder({
    'on.yaml': watching('Quarantine'),
    'off.yaml': watching('None', '  stops: []\n'),
  });
  onTestFinished(folder.remove);
  const history = openHistory(folder.pathOf('flyball/usage.db'));
  await history.add(growingSums(Date.now()));
  await history.close();
  const slack = await startSlack();
  return { folder, slack, env: { XDG_STATE_HOME: folder.path, FLYBALL_NOTICE_SLACK: slack.url.href } };
}

it('the first short run with runaway detection reports growth, and the next does not', async () => {
  const { folder, slack, env } = await createMachine();
  const run = (file: string) => flyball(runWords(folder.pathOf(file), [], ['true']), { env });
  const quiet = { code: 0, err: expect.not.stringContaining('grow') };
  expect(await run('off.yaml')).toMatchObject(quiet);
  expect(await run('on.yaml')).toMatchObject({ code: 0, err: expect.stringContaining(NOTICE) });
  expect(await run('on.yaml')).toMatchObject(quiet);
  expect(slack.texts).toEqual([expect.stringContaining(NOTICE)]);
});

it('a sidecar that keeps running reports growth in the background', async () => {
  const { folder, slack, env } = await createMachine();
  const serve = await startServe(['--shared-state', '--policies', folder.pathOf('on.yaml')], env);
  onTestFinished(() => serve.stop());
  expect(await slack.shown(NOTICE)).toHaveLength(1);
});
