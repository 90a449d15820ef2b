// Fuzzes the forward proxy's parsers.

import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { CLEAN_ID } from '../../../../core/call/call.ts';
import { NAME } from '../../../../lib/runtime/name-parsers.ts';
import {
  parseAbsoluteTarget,
  parseCaller,
  parseTunnelTarget,
} from '../../../../sidecar/front-ends/hosts/destination.ts';
import { damaged } from '../../../damaged-text.ts';

const AUTHORITIES = fc.constantFrom(
  'A.test.:443',
  '[::FFFF:1.2.3.4]:80',
  '0x7f.1:8080',
  'u@a.test:1',
  'a_b:65535',
);

it('a target is either rejected or normalized to the destination that a URL parser finds', async () => {
  const urls = AUTHORITIES.map((authority) => `http://${authority}/a?b`);
  await fc.assert(
    fc.property(damaged(fc.oneof(AUTHORITIES, urls)), (target) => {
      const absolute = parseAbsoluteTarget(target);
      const destination = absolute?.destination ?? parseTunnelTarget(target);
      if (destination === undefined) return;
      const { url, host, port } = destination;
      expect(url.origin).toBe(new URL(absolute ? target : `http://${target}`).origin);
      expect(host).toMatch(CLEAN_ID);
      expect(parseTunnelTarget(`${host.includes(':') ? `[${host}]` : host}:${port}`)).toMatchObject({
        host,
        port,
      });
    }),
  );
});

it('proxy credentials are either rejected or yield a valid agent name', async () => {
  await fc.assert(
    fc.property(damaged(fc.constant('coder:run-1')), (login) => {
      expect(parseCaller(`Basic ${Buffer.from(login).toString('base64')}`)?.agent ?? 'none').toMatch(NAME);
    }),
  );
});
