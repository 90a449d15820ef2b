import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it } from 'vitest';
import { getView } from '../../../lib/admin/view-client.ts';

/** Sets the title of the terminal, clears the screen, and reverses the text after it. */
const HOSTILE = '\u001b]0;x\u0007\u001b[2J\u009b31m\u202e\nlimit';
const CLEAN = ']0;x[2J31mlimit';

it("sanitizes values and field names in a sidecar's response", async () => {
  const body = { flyball: HOSTILE, limits: [{ policy: HOSTILE, key: { [HOSTILE]: HOSTILE } }] };
  const server = createServer((_, response) => response.end(JSON.stringify(body)));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo; // A TCP server's address is an AddressInfo.
  try {
    expect(await getView(new URL(`http://127.0.0.1:${port}`), '/v1/top')).toMatchObject({
      body: { flyball: CLEAN, limits: [{ policy: CLEAN, key: { [CLEAN]: CLEAN } }] },
    });
  } finally {
    server.close();
    server.closeAllConnections();
  }
});
