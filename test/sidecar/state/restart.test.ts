import { expect, it } from 'vitest';
import { createFolder } from '../../folder.ts';
import { type SidecarProcess, startSidecarProcess } from '../sidecar-process.ts';
import { drain, LIMIT, POLICIES, Upstream } from './spent-budget.ts';

it('a graceful shutdown preserves the exact remaining budget', async () => {
  const folder = createFolder();
  const upstream = new Upstream();
  await upstream.listen();
  const start = (): Promise<SidecarProcess> =>
    startSidecarProcess(POLICIES, { tool: upstream.url }, { state: folder.pathOf('state') });
  const first = await start();
  for (let i = 0; i < 41; i++) await (await fetch(`${first.url}/upstream/tool/run`)).text();
  await first.close();
  const second = await start();
  expect(await drain(second)).toBe('refused');
  await second.close();
  expect(upstream.arrived).toBe(LIMIT);
  await upstream.close();
  folder.remove();
});
