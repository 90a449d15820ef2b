// The remembered approvals of version 0.7, in a state folder and at a control plane.

import { describe, expect, it, onTestFinished } from 'vitest';
import { startServe } from '../../cli/flyball.ts';
import { readStatus, sendCall } from '../../send-call.ts';
import { startControl } from './control.ts';
import {
  copyState,
  EXPECTED,
  moveState,
  onSampleDate,
  type Place,
  readJsonLines,
  readOutput,
  samplePath,
  splitState,
  startProvider,
} from './sample.ts';

const NEEDS_APPROVAL = 'APPROVAL_PENDING';

async function startSidecar(flags: readonly string[], env: NodeJS.ProcessEnv, days = 0) {
  const provider = await startProvider();
  const server = await startServe([...flags, ...provider.flags, '--page-port', 'off'], {
    ...onSampleDate(days),
    ...env,
  });
  onTestFinished(() => server.stop('SIGKILL'));
  // A call waits for an approval only for a part of the client's timeout.
  const callTool = async (name: string, args: object, session = 'tuesday') => {
    const headers = { 'x-stainless-timeout': '1', 'flyball-session': session };
    const pending = sendCall(`${server.url}/@coder/upstream/tools/${name}`, args, headers);
    const status = await readStatus(pending);
    return (await pending).headers.get('flyball-reason') ?? status;
  };
  return { server, callTool, writeTo: (to: string) => callTool('send_message', { to }) };
}

describe('in a state folder', () => {
  const { ids, history } = EXPECTED.userState;
  const start = ({ flags, env }: Place, days = 0) =>
    startSidecar(['--policies', samplePath('office.yaml'), '--confirmation', 'none', ...flags], env, days);

  const PLACES: Record<string, () => Place | Promise<Place>> = {
    "the user's folder": () => ({ flags: [], env: copyState('user-state').env }),
    "--state beside the user's folder": () => splitState(copyState('user-state')),
    'a --state folder that has moved after one start': async () => {
      const place = splitState(copyState('user-state'));
      await (await start(place)).server.stop();
      return moveState(place);
    },
  };

  it.each(Object.entries(PLACES))(
    '%s keeps the verdicts, and trusts an address until that is withdrawn',
    async (_, prepare) => {
      const place = await prepare();
      const { writeTo } = await start(place, 10);
      const ofUser = { flags: [], env: { ...place.env, ...onSampleDate(10) } };
      expect(await readJsonLines('approvals --history', ofUser)).toMatchObject(history);
      expect([await writeTo('joe@example.org'), await writeTo('eve@example.net')]).toEqual([
        200,
        NEEDS_APPROVAL,
      ]);
      await readOutput(`deny ${ids.trusted}`, ofUser);
      expect(await writeTo('joe@example.org')).toBe(NEEDS_APPROVAL);
    },
  );
});

describe('at a control plane', () => {
  const { ids, history } = EXPECTED.etcd;

  it('etcd keeps the verdicts, an approval for a session, and a trusted address until that is withdrawn', async () => {
    const { place, joinFlags } = await startControl('etcd');
    expect(await readJsonLines('approvals --history', place)).toMatchObject(history);
    const { callTool, writeTo } = await startSidecar(joinFlags, {});
    const push = (session: string) => callTool('git_push', { remote: 'origin' }, session);
    expect([await push('monday'), await push('tuesday')]).toEqual([200, NEEDS_APPROVAL]);
    expect([await writeTo('joe@example.org'), await writeTo('eve@example.net')]).toEqual([
      200,
      NEEDS_APPROVAL,
    ]);
    await readOutput(`deny ${ids.trusted}`, place);
    expect(await writeTo('joe@example.org')).toBe(NEEDS_APPROVAL);
  });

  it('the backup keeps the verdicts', async () => {
    const { place } = await startControl('backup');
    expect(await readJsonLines('approvals --history', place)).toMatchObject(history);
  });
});
