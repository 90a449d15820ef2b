// Runs the subset of `make clients` that the tests use, with only loopback, and prints the results as JSON.

import { networkInterfaces } from 'node:os';
import { fileURLToPath } from 'node:url';
import { createProvider } from '../../../examples/provider/provider.ts';
import { tryClient } from '../trial.ts';

if (Object.keys(networkInterfaces()).some((name) => name !== 'lo')) {
  console.error('A real client must reach nobody: start this where there is loopback alone.');
  process.exit(2);
}
const command = [process.execPath, fileURLToPath(new URL('../agents/vercel-ai.mjs', import.meta.url))];
const client = { name: 'Vercel AI SDK', command };
const provider = await createProvider();
const given = { provider, path: '' };
console.log(
  JSON.stringify({
    fits: (await tryClient(client, 'fits', given)).cell,
    forbidden: (await tryClient(client, 'forbidden', given)).cell,
  }),
);
await provider.close();
