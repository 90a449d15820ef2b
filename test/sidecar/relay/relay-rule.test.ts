// Tests which destinations a relay allows. Nothing is resolved, and nothing connects.

import { expect, it } from 'vitest';
import { RelayRule } from '../../../sidecar/relay/relay-rule.ts';

const PUBLIC = '93.184.216.34';
const CLUSTER = ['34.118.224.1', '2600:1f14:aa:1200::7'];

const allows = (host: string, address?: string, listed = '', port = 443): boolean =>
  new RelayRule(listed, CLUSTER).allows({ host, port }, address);

it.each([PUBLIC, '2606:2800:220:1::1', '64:ff9b::5db8:d822'])(
  'a public name may have the address %s',
  (address) => {
    expect(allows('example.com', address)).toBe(true);
  },
);

it.each([
  ...['127.0.0.1', '127.9.9.9', '0.0.0.0', '::1', '::', '::ffff:127.0.0.1'],
  ...[
    '169.254.169.254',
    '169.254.170.23',
    'fe80::1',
    'fd00:ec2::254',
    '100.100.100.200',
    '168.63.129.16',
    '192.0.0.192',
  ],
  ...[
    '10.96.0.1',
    '172.20.0.10',
    '192.168.1.1',
    '100.64.0.9',
    '198.18.0.1',
    '240.0.0.1',
    'fd12::1',
    '::ffff:10.0.0.1',
  ],
  ...['64:ff9b::a9fe:a9fe', '64:ff9b::a00:1', '64:ff9b::1'],
  ...['34.118.230.9', '2600:1f14:aa:12ff::9'],
])('a name that resolves to %s is closed until it or its address is listed', (address) => {
  expect(allows('example.com', address)).toBe(false);
  expect(allows('example.com', address, 'other.com,203.0.113.0/24')).toBe(false);
  expect(allows('example.com', address, 'example.com')).toBe(true);
  expect(allows('example.com', address, `${address}/${address.includes(':') ? 128 : 32}`)).toBe(true);
});

it.each([
  ...[PUBLIC, '2606:2800:220:1::1', '10.0.0.1'],
  ...['vllm', 'vllm.models.svc', 'vllm.models.svc.cluster.local', 'localhost', 'metadata.google.internal'],
])('%s is closed until it is listed, even if a proxy resolves it', (host) => {
  expect([allows(host), allows(host, PUBLIC), allows(host, undefined, host)]).toEqual([false, false, true]);
});

it.each([
  ['vllm.models.svc.cluster.local', 'vllm.models.svc', true],
  ['vllm.models.svc', 'vllm.models.svc.cluster.local', true],
  ['vllm.models.svc', 'models.svc', true],
  ['vllm.models.svc', 'vllm.models.svc:8000', true],
  ['vllm.models.svc', 'vllm.models.svc:80', false],
  ['vllm.other-models.svc', 'models.svc', false],
  ['vllm.models.svc.example.com', 'models.svc', false],
])('%s at port 8000 with the list %s: %s', (host, listed, isAllowed) => {
  expect(allows(host, '10.0.0.1', listed, 8_000)).toBe(isAllowed);
});
