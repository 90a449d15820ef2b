// Starts the mocks at the providers' real addresses, and prints the setting that makes Flyball trust them.

import { say } from '../../../../examples/provider/script/script.ts';
import { startInternet } from '../../../cli/capture/internet.ts';
import { ANSWER } from '../../trial.ts';

const { caFile } = await startInternet({ isInNamespace: true, script: () => [say(ANSWER)] });
process.stdout.write(`NODE_EXTRA_CA_CERTS=${caFile}\n`);
