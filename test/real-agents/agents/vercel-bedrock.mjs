import { bedrock } from '@ai-sdk/amazon-bedrock';
import { streamText } from 'ai';

const { textStream } = streamText({ model: bedrock('eu.anthropic.claude-sonnet-5-5'), prompt: 'hello' });
for await (const text of textStream) process.stdout.write(text);
process.stdout.write('\n');
