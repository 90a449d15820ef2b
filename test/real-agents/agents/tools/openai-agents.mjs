import { Agent, run, setTracingDisabled, tool } from '@openai/agents';
import { fileTools, schema } from './file-tools.mjs';

setTracingDisabled(true);
const tools = fileTools.map((each) => tool({ ...each, parameters: schema }));
const result = await run(new Agent({ name: 'a', model: 'gpt-5-mini', tools }), 'hello');
process.stdout.write(`${result.finalOutput}\n`);
