import { openai } from '@ai-sdk/openai';
import { Agent } from '@mastra/core/agent';

const agent = new Agent({ id: 'a', name: 'a', instructions: 'Be short.', model: openai('gpt-5-mini') });
const { text } = await agent.generate('hello');
process.stdout.write(`${text}\n`);
