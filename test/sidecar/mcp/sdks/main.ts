// The office over stdio.

import { serveStdio } from '@modelcontextprotocol/server/stdio';
import { createOffice } from './office.ts';

serveStdio(() => createOffice([]));
