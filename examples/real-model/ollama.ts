// Finds the user's Ollama, or starts one that keeps its models and keys in `.cache/`.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { type Server, startServer } from './child.ts';
import { CACHE, type CondaPackage, install, programOf } from './conda.ts';

export const OLLAMA: CondaPackage = { name: 'ollama', version: '0.24.0' };

const DEFAULT_PORT = 11_434;
const PROBE_TIMEOUT_MS = 3_000;

/** Converts a value of OLLAMA_HOST to a URL. The value may omit the scheme, the host or the port. */
export function toOllamaUrl(host: string): string {
  const hasScheme = host.includes('://');
  const url = URL.parse(hasScheme ? host : `http://${host.replace(/^(?=:\d|$)/, '127.0.0.1')}`);
  if (url === null) throw new Error('OLLAMA_HOST is not an address: write HOST:PORT, or unset it');
  if (!hasScheme && !/:\d+(?:\/|$)/.test(host)) url.port = String(DEFAULT_PORT);
  // These are wildcard listen addresses, so connect to loopback instead.
  if (['0.0.0.0', '[::]'].includes(url.hostname)) url.hostname = '127.0.0.1';
  return url.origin + url.pathname.replace(/\/+$/, '');
}

/**
 * Whether an Ollama server with its own models responds at this URL. Ollama's cloud does not count, because it bills
 * its calls.
 */
export async function isOllamaAt(url: string): Promise<boolean> {
  if (new URL(url).hostname === 'ollama.com') return false;
  const body: unknown = await fetch(`${url}/api/tags`, { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) })
    .then((response) => response.json())
    .catch(() => undefined);
  return body instanceof Object && 'models' in body;
}

/**
 * Installs Ollama if it is missing, and returns the executable's path.
 *
 * @throws Error on failure. The message suggests other ways to install Ollama.
 */
export async function installOllama(say: (line: string) => void): Promise<string> {
  await install(OLLAMA, say).catch((error: Error) => {
    throw new Error(`${error.message}: get Ollama from https://ollama.com/download, and run this again`);
  });
  return programOf(OLLAMA, 'ollama');
}

/** Starts this program as a server on a free port. It sees none of the user's models or settings. */
export function startOllama(program: string): Promise<Server> {
  const home = join(CACHE, 'ollama-home');
  mkdirSync(home, { recursive: true });
  return startServer(
    (port) => ({
      file: program,
      args: ['serve'],
      env: { PATH: process.env.PATH, HOME: home, OLLAMA_HOST: `127.0.0.1:${port}`, OLLAMA_NO_CLOUD: '1' },
    }),
    '/api/tags',
  );
}
