import { Agent, run, setTracingDisabled } from '@openai/agents';

setTracingDisabled(true);
const result = await run(new Agent({ name: 'a', instructions: 'Be short.', model: 'gpt-5-mini' }), 'hello');
process.stdout.write(`${result.finalOutput}\n`);
