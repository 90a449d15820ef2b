import { expect, it } from 'vitest';
import { OTHER_SERVICE } from '../../../sidecar/protocol/providers.ts';
import type { Dispatcher } from '../../../sidecar/transport/http1/dispatcher.ts';
import { KeyedDispatcher } from '../../../sidecar/upstream/keyed-dispatcher.ts';

const KEY = 'dummy/key+0123456789abcdef==';
const ignore = () => undefined;

it.each([
  ['in a URL', 'dummy%2Fkey%2B0123456789abcdef%3D%3D'],
  ['in JSON with escaped slashes', 'dummy\\/key+0123456789abcdef=='],
])('masks a key that a server echoes %s', (_, echo) => {
  const server: Dispatcher = {
    dispatch: (_request, handler) => {
      handler.onEnd(Buffer.from(`invalid key ${echo}`), []);
      return { pause: ignore, resume: ignore, abort: ignore };
    },
    destroy: () => Promise.resolve(),
  };
  const bodies: string[] = [];
  new KeyedDispatcher(server, {
    service: OTHER_SERVICE,
    placeholder: 'placeholder',
    openRoutes: [],
    source: { read: () => ({ kind: 'key', key: KEY }) },
  }).dispatch(
    { method: 'GET', target: '/', fields: [], body: Buffer.alloc(0), headMs: 1_000, idleTimeoutMs: 1_000 },
    {
      onSent: ignore,
      onHead: ignore,
      onData: ignore,
      onError: ignore,
      onEnd: (data) => void bodies.push(String(data)),
    },
  );
  expect(bodies).toEqual([`invalid key ${'*'.repeat(echo.length)}`]);
});
