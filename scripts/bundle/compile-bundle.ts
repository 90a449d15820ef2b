// Fills the bundle's compile cache. Each file's cache entry contains the code that had been compiled when the first
// process to load the file exited. That is why the first process is a sidecar that governs a call.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { COMPILED_FOLDER } from '../../cli/launcher/bundle-loader.ts';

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

/** Runs the bundle to fill its compile cache. `main` is the bundle's entry point. Briefly listens on loopback ports. */
export async function compileBundle(main: string): Promise<void> {
  const bundle = dirname(main);
  mkdirSync(join(bundle, COMPILED_FOLDER));
  await governOneCall(main);
  await run(process.execPath, [join(import.meta.dirname, 'load-all.ts'), bundle], { env: {} });
}

async function governOneCall(main: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-build-'));
  const provider = createServer((_, response) => {
    response.setHeader('content-type', 'application/json').end(ANSWER);
  });
  try {
    await once(provider.listen(0, '127.0.0.1'), 'listening');
    const { port } = provider.address() as AddressInfo;
    mkdirSync(join(folder, 'flyball/policies'), { recursive: true });
    writeFileSync(join(folder, 'flyball/policies/policy.yaml'), POLICY);
    const settings = ['--budget', '1/day', '--port', '0', '--health-port', '0'];
    const env = {
      OPENAI_BASE_URL: `http://127.0.0.1:${port}/v1`,
      XDG_CONFIG_HOME: folder,
      XDG_STATE_HOME: join(folder, 'state'),
    };
    await run(process.execPath, [main, 'run', ...settings, '--', process.execPath, '-e', AGENT], { env });
  } finally {
    provider.close();
    rmSync(folder, { recursive: true });
  }
}
