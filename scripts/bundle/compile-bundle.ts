// Fills Node's cache of compiled code, which the program may have no right to write where it runs. Of each file Node keeps what the first
// process that loaded it had compiled by its end. So the first is a sidecar that governs a call.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const POLICY = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: build
spec:
  limits:
    - name: tokens
      per: [agent]
      unit: TotalTokens
      rates:
        - { limit: 1M, window: 1m }
    - { name: at-once, unit: Concurrency, max: 1 }
`;
const ANSWER = '{"model":"gpt-4o","choices":[],"usage":{"prompt_tokens":1,"completion_tokens":1}}';
const AGENT = `fetch(process.env.OPENAI_BASE_URL + '/chat/completions', {
  method: 'POST',
  headers: { 'content-type': 'application/json' },
  body: '{"model":"gpt-4o","messages":[{"role":"user","content":"Hello"}]}',
}).then((answer) => answer.text())`;

const run = promisify(execFile);

/** `main`: the file that starts every command. Uses ports of the loopback address for a moment. */
export async function compileBundle(main: string): Promise<void> {
  const [bundle, cache] = [join(main, '..'), join(main, '../compiled')];
  await governOneCall(main);
  const files = readdirSync(bundle).filter((file) => file.endsWith('.cjs'));
  const loadAll = files.flatMap((file) => ['--require', join(bundle, file)]);
  const env = { NODE_COMPILE_CACHE: cache, NODE_COMPILE_CACHE_PORTABLE: '1' };
  await run(process.execPath, [...loadAll, main, '--version'], { env });
  // Node writes it for its own user alone.
  for (const file of readdirSync(cache, { recursive: true, encoding: 'utf8' }))
    chmodSync(join(cache, file), 0o755);
}

async function governOneCall(main: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-build-'));
  const provider = createServer((_, response) => {
    response.setHeader('content-type', 'application/json').end(ANSWER);
  });
  try {
    await once(provider.listen(0, '127.0.0.1'), 'listening');
    const { port } = provider.address() as AddressInfo;
    writeFileSync(join(folder, 'policy.yaml'), POLICY);
    const settings = ['--policies', join(folder, 'policy.yaml'), '--port', '0', '--health-port', '0'];
    const env = { OPENAI_BASE_URL: `http://127.0.0.1:${port}/v1`, XDG_STATE_HOME: folder };
    await run(process.execPath, [main, 'run', ...settings, '--', process.execPath, '-e', AGENT], { env });
  } finally {
    provider.close();
    rmSync(folder, { recursive: true });
  }
}
