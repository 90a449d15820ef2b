import { expect, it } from 'vitest';
import { governedEnvironment } from '../../../cli/local-sidecar/environment.ts';

const LOOPBACK = '127.0.0.1,localhost,::1';

// Some programs read NO_PROXY and others read no_proxy.
it.each([
  [{}, LOOPBACK, LOOPBACK],
  [{ NO_PROXY: '.corp' }, `.corp,${LOOPBACK}`, `.corp,${LOOPBACK}`],
  [{ no_proxy: 'localhost' }, 'localhost,127.0.0.1,::1', 'localhost,127.0.0.1,::1'],
  [{ NO_PROXY: 'a', no_proxy: 'b' }, `a,${LOOPBACK}`, `b,${LOOPBACK}`],
])('%j: bypasses the proxy for localhost and previously exempt hosts', (env, upper, lower) => {
  const { NO_PROXY, no_proxy } = governedEnvironment(env, 'http://127.0.0.1:1/@agent', []);
  expect([NO_PROXY, no_proxy]).toEqual([upper, lower]);
});
