// `kubectl flyball` as a file of its own: scripts/build-plugin.ts puts this and the version into a copy of Node.

import { getAsset } from 'node:sea';
import { runProgram } from '../run-program.ts';
import { KUBECTL_FLYBALL } from './commands.ts';

process.exitCode = await runProgram(KUBECTL_FLYBALL, process.argv.slice(2), getAsset('version', 'utf8'));
