// Sends requests under another account to the ports of the test's own Flyball processes. It needs root.

import { readdirSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../../core/common/attempt.ts';
import { readSocketTable } from '../../../lib/runtime/sockets/socket-table.ts';
import { flyball, type Running } from '../flyball.ts';
import type { Probe, Probed } from './stranger.ts';

export const NOBODY = 65_534;

/** Resolves to the responses, in no particular order. */
export async function sendAs(uid: number, probes: readonly Probe[]): Promise<Probed[]> {
  const input = JSON.stringify({ uid, probes });
  const { out, err } = await flyball([join(import.meta.dirname, 'stranger.ts')], {
    file: process.execPath,
    input,
  });
  if (out === '') throw new Error(err);
  return JSON.parse(out);
}

/** Every TCP port that the process listens on, whether or not it has printed it. */
export async function portsOf({ process: { pid } }: Running): Promise<number[]> {
  const links = readdirSync(`/proc/${pid}/fd`).map((fd) =>
    attempt(() => readlinkSync(`/proc/${pid}/fd/${fd}`)),
  );
  const listeners = await readSocketTable('/proc/net', (state) => state === 'listening');
  return listeners.filter(({ inode }) => links.includes(`socket:[${inode}]`)).map(({ local }) => local.port);
}

/** A model call that asks for the sidecar's key. */
export function modelCall(port: number, protocol: Probe['protocol'] = 'http/1.1'): Probe {
  return {
    port,
    protocol,
    method: 'POST',
    path: '/openai/v1/chat/completions',
    headers: { authorization: 'Bearer flyball-placeholder', 'content-type': 'application/json' },
    body: '{"model":"gpt-5-mini","max_completion_tokens":8,"messages":[{"role":"user","content":"hello"}]}',
  };
}

export function get(port: number, path: string): Probe {
  return { port, protocol: 'http/1.1', method: 'GET', path };
}
