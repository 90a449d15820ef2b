import { UnsecuredJWT } from 'jose';
import { expect, it } from 'vitest';
import { findKeyToken, stripToken } from '../../../../sidecar/front-ends/gateway/callers/caller-token.ts';
import type { RequestHead } from '../../../../sidecar/transport/http1/head.ts';

it.each([
  [{ aud: ['flyball-gateway'] }, false],
  [{ iss: 'flyball' }, false],
  [{ aud: 'provider' }, true],
])(
  'after another credential has authenticated the caller, an API key with %j is forwarded: %s',
  (claims, isKept) => {
    const fields = ['authorization', `Bearer ${new UnsecuredJWT(claims).encode()}signature`];
    expect(stripToken('/openai/v1/models', fields, undefined)?.fields).toEqual(isKept ? fields : []);
  },
);

it('a token in a WebSocket subprotocol is found and removed, and the other subprotocols stay', () => {
  const fields = [
    'Sec-WebSocket-Protocol',
    'realtime, openai-insecure-api-key.a.b.c,openai-beta.realtime-v1',
  ];
  const head: Pick<RequestHead, 'target' | 'fields'> = { target: '/', fields };
  expect(findKeyToken(head as RequestHead)).toBe('a.b.c');
  expect(stripToken('/', fields, 'a.b.c')).toMatchObject({
    fields: ['Sec-WebSocket-Protocol', 'realtime, openai-beta.realtime-v1'],
    keyPlaces: ['sec-websocket-protocol'],
  });
});
