import { create, toBinary } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { describeFull, type KeyRecord, MAX_RECORDS_OF_KIND } from '../../../core/gateway/key-record.ts';
import { Problem } from '../../../lib/runtime/problem.ts';
import { MAX_RESPONSE_BYTES } from '../../../lib/wire/policies-message.ts';
import { KeyPush } from '../../../operator/sidecars/key-push.ts';
import type { SidecarStream } from '../../../operator/sidecars/sidecar-stream.ts';
import { KeyRecordsSchema } from '../../../proto/gen/flyball/v1/gateway_store_pb.ts';
import { ControlKeys } from '../../../sidecar/control/control-keys.ts';
import type { ReplicaStream } from '../../../sidecar/control/link/replica-stream.ts';
import { GatewayKeys } from '../../../sidecar/state/gateway-keys.ts';
import { SILENT } from '../../silent-log.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';

const clock = useVirtualTime();

const NO_CACHE = { folder: undefined, log: SILENT };

it('a lost revocation is sent back even if the control plane has no room for other lost records', async () => {
  const expiresMs = Math.floor(clock.wallMs());
  const revocation: KeyRecord = { kind: 'revocation', id: 'leaked', by: 'root', atMs: 1, expiresMs };
  const keys = new GatewayKeys('default', clock);
  keys.merge([{ kind: 'agent', agent: 'coder', expiresMs }, revocation]);
  const stored: KeyRecord[] = [];
  const recordKeys = async (records: readonly KeyRecord[]): Promise<void> => {
    if (records.some(({ kind }) => kind === 'agent')) throw new Problem('EXHAUSTED', describeFull('agent'));
    stored.push(...records);
  };
  const context = { clock, log: SILENT, store: { recordKeys }, streamOf: () => undefined };
  const empty = create(KeyRecordsSchema, { records: '[]', isComplete: true });
  new ControlKeys(keys, NO_CACHE, context).receive({} as ReplicaStream, empty);
  await idle();
  expect(stored).toEqual([revocation]);
});

it('a list of records that exceeds one message arrives in parts, and none of it counts as lost', async () => {
  const [long, expiresMs] = ['ü'.repeat(250), Math.floor(clock.wallMs())];
  const records = Array.from(
    { length: MAX_RECORDS_OF_KIND.cap },
    (_, at): KeyRecord => ({ kind: 'revocation', id: long + at, by: long, atMs: 1, expiresMs }),
  );
  const keys = new GatewayKeys('default', clock);
  keys.merge(records.slice(0, 1));
  const sentBack: KeyRecord[] = [];
  const store = { recordKeys: async (lost: readonly KeyRecord[]) => void sentBack.push(...lost) };
  const gateway = new ControlKeys(keys, NO_CACHE, { clock, log: SILENT, store, streamOf: () => undefined });
  const replica = {} as ReplicaStream;
  const send: SidecarStream['send'] = ({ message }) => {
    if (message.case !== 'keyRecords') return;
    expect(toBinary(KeyRecordsSchema, message.value).length).toBeLessThan(MAX_RESPONSE_BYTES);
    gateway.receive(replica, message.value);
  };
  new KeyPush({ knownIn: () => records, onChange: () => undefined }).add(
    { send, observe: (_) => undefined } as SidecarStream,
    'default',
  );
  await idle();
  expect({ size: keys.index.size, sentBack }).toEqual({ size: records.length, sentBack: [] });
});
