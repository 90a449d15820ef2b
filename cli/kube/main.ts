// `kubectl flyball` as a file of its own: scripts/build-plugin.ts puts this and the version into a copy of Node.

import { getAsset } from 'node:sea';
import { createProcessTerminal } from '../terminal/process-terminal.ts';
import { runProgram } from '../command/run-program.ts';
import { KUBECTL_FLYBALL } from './commands.ts';

const host = { terminal: createProcessTerminal(), version: getAsset('version', 'utf8') };
process.exitCode = await runProgram(KUBECTL_FLYBALL, process.argv.slice(2), host);
