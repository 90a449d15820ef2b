// Installs what the tests of this folder need: Ollama with the small model, and llama.cpp with the same weights.

import { existsSync, renameSync } from 'node:fs';
import { lastLine, runToEnd } from '../../examples/real-model/child.ts';
import { install, programOf } from '../../examples/real-model/conda.ts';
import { addSmallModel, SMALL_MODEL, showModel } from '../../examples/real-model/models.ts';
import { installOllama, startOllama } from '../../examples/real-model/ollama.ts';
import { GGUF, LLAMA_CPP } from './servers.ts';

const say = (line: string): void => console.log(line);

for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
try {
  await install(LLAMA_CPP, say).catch((error: Error) => {
    throw new Error(`${error.message}: the tests on real servers take llama.cpp and Ollama from conda-forge`);
  });
  const ollama = await startOllama(await installOllama(say));
  try {
    await addSmallModel(ollama.url, say);
    if (!existsSync(GGUF)) await copyWeights(ollama.url);
  } finally {
    await ollama.stop();
  }
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}

/** This build of llama.cpp has no instructions for 16-bit floats, and is five times as fast with 32 bits. */
async function copyWeights(ollamaUrl: string): Promise<void> {
  const { modelfile = '' } = await showModel(ollamaUrl, SMALL_MODEL);
  const source = /^FROM (.*)/m.exec(modelfile)?.[1] ?? '';
  const partial = `${GGUF}.partial`;
  const file = programOf(LLAMA_CPP, 'llama-quantize');
  const { code, stderr } = await runToEnd({ file, args: [source, partial, 'F32', '1'], env: {} });
  if (code !== 0) throw new Error(`cannot convert the model for llama.cpp: ${lastLine(stderr)}`);
  renameSync(partial, GGUF);
}
