import { ChatOpenAI } from '@langchain/openai';
import { createAgent } from 'langchain';

const model = new ChatOpenAI({ model: 'gpt-5-mini' });
const agent = createAgent({ model, tools: [] });
const { messages } = await agent.invoke({ messages: [{ role: 'user', content: 'hello' }] });
process.stdout.write(`${messages.at(-1).text}\n`);
