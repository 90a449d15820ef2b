import { expect, it, onTestFinished } from 'vitest';
import { flyball, startServe } from '../../../cli/flyball.ts';
import { createFolder } from '../../../folder.ts';
import { policyOf } from '../../governed.ts';
import { call, startControlled, startScripted } from '../controlled.ts';

it('rejects a second sidecar on the same --state folder until the first sidecar is killed', async () => {
  const { address } = await startScripted(policyOf(['{name: l, unit: Concurrency, per: [pod], max: 1}']));
  const folder = createFolder({});
  onTestFinished(() => folder.remove());
  const words = ['--control', `http://${address}`, '--state', folder.path];
  const first = await startServe(words, {});
  onTestFinished(() => first.stop('SIGKILL'));
  const second = await flyball(['run', ...words, '--port', '0', '--health-port', '0', '--', 'true']);
  expect(second.err).toContain(
    `${folder.path} is in use by another flyball process; use a separate --state DIR for each process`,
  );
  expect(second.code).toBe(125);
  first.process.kill('SIGKILL');
  await first.finished;
  const third = await startControlled([address], { settings: { state: folder.path } });
  expect((await call(third)).status).toBe(200);
});
