import { expect, it } from 'vitest';
import { doctor } from '../../../cli/doctor/laptop/command.ts';
import { folderOf } from '../../temporary-folder.ts';
import { invoke } from '../invoke.ts';

it.each([
  ['FLYBALL_TEAM_LISTEN', '*:15443', 1, /variable-invalid.*rename it to FLYBALL_GATEWAY_LISTEN/],
  ['FLYBALL_TEAM_PEER_GROUP', 'a', 1, /variable-invalid.*FLYBALL_TEAM_PEER_GROUP/],
  ['FLYBALL_GATEWAY_PLAIN_HTTP', 'maybe', 1, /variable-invalid.*FLYBALL_GATEWAY_PLAIN_HTTP/],
  ['FLYBALL_MAX_BODY', 'large', 1, /variable-invalid.*FLYBALL_MAX_BODY/],
  ['FLYBALL_TEAM_LISTEN', '', 0, /^(?!.*variable-invalid)/s],
])('with %s=%s, the doctor exits with %i', async (name, value, code, out) => {
  const env = { HOME: folderOf({}).path, [name]: value };
  expect(await invoke(doctor, ['--json', '--port', '0', '--health-port', '0'], env)).toMatchObject({
    code,
    out: expect.stringMatching(out),
  });
});
