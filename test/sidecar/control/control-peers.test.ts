// Peer discovery with several control replicas.

import { expect, it, vi } from 'vitest';
import { ControlPeers } from '../../../sidecar/control/control-peers.ts';

const peerOf = (key: string) => ({ group: 'one', address: '127.0.0.1:1', key, protocolVersion: 1 });
const streamOf = () => ({ send: vi.fn() });

it('announces once on each stream, and merges the lists of all control replicas', () => {
  const [first, later] = [streamOf(), streamOf()];
  const streams = [first];
  const peers = new ControlPeers(() => streams);
  peers.onList = vi.fn();
  void peers.announce(peerOf('a'));
  streams.push(later);
  peers.connect();
  peers.receive(first, [peerOf('b')]);
  peers.receive(later, [peerOf('c')]);
  expect(streams.map(({ send }) => send.mock.calls.length)).toEqual([1, 1]);
  expect(peers.onList).toHaveBeenLastCalledWith([peerOf('b'), peerOf('c')]);
});
