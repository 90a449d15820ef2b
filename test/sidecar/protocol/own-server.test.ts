import { expect, it } from 'vitest';
import { ownServerFlag } from '../../../sidecar/protocol/own-server.ts';

it.each([
  ['http://127.0.0.1:1234/v1', 'openai=ollama+http://127.0.0.1:1234/v1'],
  ['http://vllm.models.svc:8000/v1', 'openai=vllm+http://vllm.models.svc:8000/v1'],
  ['http://user:secret@10.0.0.7/v1/', 'openai=vllm+http://10.0.0.7/v1'],
  ['http://gpu:11434/v1', 'openai=ollama+http://gpu:11434/v1'],
  ['https://gateway.example.com/v1', undefined],
])('suggests how to declare the server at %s as self-hosted', (url, upstream) => {
  expect(ownServerFlag('openai', new URL(url))?.split(' ')[1]).toBe(upstream);
});
