// Runs the README's examples for non-HTTP programs as documented.

import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { flyball } from '../cli/flyball.ts';
import { createFolder } from '../folder.ts';
import { policyOf } from '../sidecar/governed.ts';

const ROOT = new URL('../../', import.meta.url);
const pathOf = (name: string): string => fileURLToPath(new URL(name, ROOT));

describe('an example', () => {
  it.each([
    { example: 'node.mjs', command: [process.execPath, pathOf('examples/grpc/node.mjs')] },
    { example: 'agent.py', command: [pathOf('.venv/bin/python'), pathOf('examples/grpc/agent.py')] },
  ])(
    '$example sends two of three emails under a limit of two, and prints the reason for the denial',
    async ({ command }) => {
      if (!existsSync(command[0] ?? ''))
        throw new Error('run `make test-system`, which installs the Python packages');
      const folder = createFolder({
        'mail.yaml': policyOf([
          '{name: email, match: {tools: [send_email]}, unit: Requests, rates: [{limit: 2, window: 1h}], onLimit: {action: Deny}}',
        ]),
      });
      const socket = folder.pathOf('flyball.sock');
      const settings = ['--policies', folder.pathOf('mail.yaml'), '--port', '0', '--health-port', '0'];
      const end = await flyball([
        'run',
        ...settings,
        '--grpc-socket',
        socket,
        '--summary',
        'json',
        '--',
        ...command,
      ]);
      folder.remove();
      const lines = end.out.trim().split('\n');
      expect(lines.slice(0, 2)).toEqual(['sent to ann', 'sent to ben']);
      expect(lines[2]).toMatch(
        /^not sent to eve: Limit reached for test\/email .* The call was not executed\./,
      );
      expect(end.code).toBe(0);
      expect(end.err).toMatch(/"admitted":2.*"refused":1/);
    },
  );
});
