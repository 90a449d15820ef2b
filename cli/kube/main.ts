// Entry point of the single-file plugin. scripts/build-plugin.ts embeds it and the version in a copy of Node.

import { getAsset } from 'node:sea';
import { runProgram } from '../command/run-program.ts';
import { createProcessTerminal } from '../terminal/process-terminal.ts';
import { KUBECTL_FLYBALL } from './commands.ts';

const host = { terminal: createProcessTerminal(), version: getAsset('version', 'utf8') };
process.exitCode = await runProgram(KUBECTL_FLYBALL, process.argv.slice(2), host);
