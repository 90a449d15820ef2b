// Real model servers running the small model, each with its own token counts.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type Server, startServer } from '../../examples/real-model/child.ts';
import { CACHE, type CondaPackage, isInstalled, programOf } from '../../examples/real-model/conda.ts';
import { SMALL_MODEL } from '../../examples/real-model/models.ts';
import { OLLAMA, startOllama } from '../../examples/real-model/ollama.ts';

export const LLAMA_CPP: CondaPackage = { name: 'llama.cpp', version: '9222' };

/** The weights for llama-server. They are installed last. */
export const GGUF = join(CACHE, 'smollm2-135m-f32.gguf');

/** One slot for each choice or prompt in a request. */
const SLOTS = 3;

/** llama-server closes a connection after five idle seconds, which can be the moment of the next request. */
const headers = { connection: 'close' };

export type Tokens = { readonly inputTokens: number; readonly outputTokens: number };

export type LlamaServer = Server & {
  /** The totals of `/metrics`. They leave out embeddings, and input that was cached. */
  readMetrics(): Promise<Tokens>;
  /** Makes the next calls compute all of their input. */
  clearCache(): Promise<void>;
};

/** Throws an error with the install command unless both servers and the model are installed. */
export function checkInstalled(): void {
  if (isInstalled(OLLAMA) && isInstalled(LLAMA_CPP) && existsSync(GGUF)) return;
  throw new Error(
    'Ollama, llama.cpp or the model is missing: node_modules/.bin/node test/real-model/main.ts',
  );
}

export function startInstalledOllama(): Promise<Server> {
  checkInstalled();
  return startOllama(programOf(OLLAMA, 'ollama'));
}

export async function startLlamaServer(): Promise<LlamaServer> {
  checkInstalled();
  const args = [
    ...['--model', GGUF, '--alias', SMALL_MODEL, '--threads', '1', '--seed', '1', '--no-warmup'],
    ...['--parallel', String(SLOTS), '--ctx-size', String(SLOTS * 1024), '--cache-ram', '0'],
    ...['--jinja', '--chat-template-file', join(import.meta.dirname, 'tools.jinja')],
    // A slot can be erased only if there is a folder to save it in.
    ...['--metrics', '--embeddings', '--pooling', 'mean', '--slot-save-path', CACHE],
  ];
  const server = await startServer(
    (port) => ({
      file: programOf(LLAMA_CPP, 'llama-server'),
      args: [...args, '--host', '127.0.0.1', '--port', String(port)],
      env: { OMP_NUM_THREADS: '1', MKL_NUM_THREADS: '1' },
    }),
    '/health',
  );
  return {
    ...server,
    readMetrics: async () => {
      const text = await (await fetch(`${server.url}/metrics`, { headers })).text();
      const read = (name: string): number =>
        Number(new RegExp(`^llamacpp:${name} (.+)`, 'm').exec(text)?.[1]);
      return { inputTokens: read('prompt_tokens_total'), outputTokens: read('tokens_predicted_total') };
    },
    clearCache: async () => {
      for (let slot = 0; slot < SLOTS; slot += 1) {
        const response = await fetch(`${server.url}/slots/${slot}?action=erase`, { method: 'POST', headers });
        if (!response.ok) throw new Error(`llama-server kept its cache: ${await response.text()}`);
      }
    },
  };
}
