// An MCP server on stdio. It writes its process id into the file that its argument names.

import { writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { search } from './search-tool.ts';

writeFileSync(process.argv[2] ?? '', `${process.pid}`);
for await (const line of createInterface(process.stdin)) console.log(search(line));
