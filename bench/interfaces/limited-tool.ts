// For each MCP request on its standard input, calls a function that is wrapped in `limited()`, and prints an empty line.

import { createInterface } from 'node:readline';
import type * as Client from '../../clients/typescript/src/index.ts';

// The compiler refuses a static import, because the client is compiled into a folder of its own.
const { limited }: typeof Client = await import(import.meta.resolve('../../clients/typescript/src/index.ts'));

const search = limited('search', (_args: object) => '');
for await (const line of createInterface(process.stdin))
  console.log(await search(JSON.parse(line).params.arguments));
