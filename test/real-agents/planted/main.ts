// Runs the trial for the agent NAME of the system tier, in a namespace of test/cli/capture/namespace.ts. Prints the
// failures as JSON.

import { CI_FOLDER } from '../terminal/agents.ts';
import { PLANTED_AGENTS } from './agents.ts';
import { tryPlanted } from './trial.ts';

const agent = PLANTED_AGENTS.find(({ name }) => name === process.argv[2]);
if (agent === undefined) throw new Error(`unknown agent "${process.argv[2]}"`);
console.log(JSON.stringify((await tryPlanted(agent, CI_FOLDER)).failures));
