// The DNS server for a network namespace from namespace.ts.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';

const HEADER_BYTES = 12;
const TYPE_A = 1;

/** Answers every query for an IPv4 address with this one (RFC 1035, 4.1). Resolves to a function that stops it. */
export async function resolveEveryName(address: string): Promise<() => void> {
  const server = createSocket('udp4', (query, peer) => {
    const typeAt = query.indexOf(0, HEADER_BYTES) + 1;
    const isAnswered = query.readUInt16BE(typeAt) === TYPE_A;
    const header = [...query.subarray(0, 2), 0x81, 0x80, 0, 1, 0, Number(isAnswered), 0, 0, 0, 0];
    const record = [
      0xc0,
      HEADER_BYTES,
      0,
      TYPE_A,
      0,
      1,
      0,
      0,
      0,
      60,
      0,
      4,
      ...address.split('.').map(Number),
    ];
    const response = [...header, ...query.subarray(HEADER_BYTES, typeAt + 4), ...(isAnswered ? record : [])];
    server.send(Buffer.from(response), peer.port, peer.address);
  });
  await once(server.bind(53, '127.0.0.1'), 'listening');
  return () => server.close();
}
