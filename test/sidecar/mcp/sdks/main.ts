// Serves the office MCP server over stdio.

import { serveStdio } from '@modelcontextprotocol/server/stdio';
import { createOffice } from './office.ts';

serveStdio(() => createOffice([]));
