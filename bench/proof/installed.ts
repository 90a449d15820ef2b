// Locates the other gateways' programs: Redis, and the programs that `make proof` installs into .cache/proof.

import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type Command, outputOf } from './program.ts';

/** Returns the path of a file in a peer's installation. */
export function installedPath(peer: string, path: string): string {
  return fileURLToPath(new URL(`../../.cache/proof/${peer}/${path}`, import.meta.url));
}

/**
 * Returns the installed version of a peer's package.
 *
 * @throws If the peer is not installed.
 */
export function installedVersion(peer: string, name: string): string {
  const list = installedPath(peer, '.installed');
  if (!existsSync(list)) throw new Error(`not installed; \`make .cache/proof/${peer}/.installed\` says why`);
  const line = readFileSync(list, 'utf8')
    .split('\n')
    .find((pin) => pin.startsWith(`${name}==`));
  return line?.slice(name.length + 2) ?? 'of an unknown version';
}

/**
 * Returns the installed version of Redis.
 *
 * @throws If Redis is not installed.
 */
export function redisVersion(): string {
  const missing = 'redis-server is not on PATH; on Debian: apt-get install redis-server';
  return `Redis ${/v=(\S+)/.exec(outputOf('redis-server', ['--version'], missing))?.[1]}`;
}

/** Redis is frozen but never killed, so it needs no persistence. */
export function redisCommand(port: number): Command {
  const words = ['--bind', '127.0.0.1', '--port', String(port), '--save', ''];
  return { name: 'redis', program: 'redis-server', words, port };
}
