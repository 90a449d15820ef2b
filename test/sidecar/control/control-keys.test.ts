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
import { temporaryFolder } from '../../temporary-folder.ts';
import { idle, useVirtualTime } from '../../time/virtual-time.ts';

const clock = useVirtualTime();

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
  new ControlKeys(keys, undefined, context).receive({} as ReplicaStream, empty);
  await idle();
  expect(stored).toEqual([revocation]);
});

it('a list of records that exceeds one message arrives in parts, and none of it counts as lost', async () => {
  const [long, expiresMs] = ['ü'.repeat(250), Math.floor(clock.wallMs())];
  const records = Array.from(
    { length: MAX_RECORDS_OF_KIND },
    (_, at): KeyRecord => ({ kind: 'revocation', id: long + at, by: long, atMs: 1, expiresMs }),
  );
  const keys = new GatewayKeys('default', clock);
  keys.merge(records.slice(0, 1));
  const sentBack: KeyRecord[] = [];
  const store = { recordKeys: async (lost: readonly KeyRecord[]) => void sentBack.push(...lost) };
  const gateway = new ControlKeys(keys, undefined, { clock, log: SILENT, store, streamOf: () => undefined });
  const replica = {} as ReplicaStream;
  const send: SidecarStream['send'] = ({ message }) => {
    if (message.case !== 'keyRecords') return;
    expect(toBinary(KeyRecordsSchema, message.value).length).toBeLessThan(MAX_RESPONSE_BYTES);
    gateway.receive(replica, message.value);
  };
  new KeyPush({ knownIn: () => records, onChange: () => undefined }).add(
    { send } as SidecarStream,
    'default',
  );
  await idle();
  expect({ size: keys.index.size, sentBack }).toEqual({ size: records.length, sentBack: [] });
});

it("the machine's records are stored only if the control plane has none of that name", async () => {
  const expiresMs = Math.floor(clock.wallMs());
  const capOf = (user: string, micros: number | undefined, atMs: number): KeyRecord => ({
    kind: 'cap',
    user,
    micros,
    atMs,
  });
  const token: KeyRecord = {
    kind: 'token',
    id: 'one',
    user: 'dan',
    agent: 'deployer',
    claims: { team: 'red' },
    issuer: 'root',
    issuedMs: 1,
    expiresMs,
  };
  const keys = new GatewayKeys('default', clock);
  keys.local.merge([capOf('ann', undefined, 2), capOf('ben', 5, 2), token]);
  const stored: KeyRecord[] = [];
  const store = { recordKeys: async (records: readonly KeyRecord[]) => void stored.push(...records) };
  const list = create(KeyRecordsSchema, { records: JSON.stringify([capOf('ann', 7, 1)]), isComplete: true });
  const context = { clock, log: SILENT, store, streamOf: () => undefined };
  new ControlKeys(keys, undefined, context).receive({} as ReplicaStream, list);
  expect(['ann', 'ben'].map((user) => keys.index.capOf(user)?.micros)).toEqual([7, 5]);
  await idle();
  expect(stored).toEqual([capOf('ben', 5, 2), token]);
});

it('a record that arrives before the saved ones are read does not replace them', async () => {
  const [folder, expiresMs] = [temporaryFolder(), Math.floor(clock.wallMs())];
  const startWith = async (id: string): Promise<GatewayKeys> => {
    const keys = new GatewayKeys('default', clock);
    const context = { clock, log: SILENT, store: { recordKeys: async () => {} }, streamOf: () => undefined };
    const gateway = new ControlKeys(keys, folder, context);
    keys.merge([{ kind: 'revocation', id: `early-${id}`, by: 'root', atMs: 1, expiresMs }]);
    await idle();
    await gateway.resume();
    keys.merge([{ kind: 'revocation', id, by: 'root', atMs: 1, expiresMs }]);
    await gateway.close();
    return keys;
  };
  await startWith('first');
  expect((await startWith('second')).index.isRevoked({ id: 'first', user: 'ann', issuedMs: 2 })).toBe(true);
});
