// `kubectl flyball` as one file, installed as the manual says.

import { execFile } from 'node:child_process';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { scriptOf } from '../../e2e/manual.ts';
import { bundlePlugin } from '../../scripts/plugin/plugin-file.ts';
import { createFolder } from '../folder.ts';
import { findPrograms, startApiServer } from '../operator/kube/api-server/api-server.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

const run = promisify(execFile);

describe('the kubectl plugin file', { timeout: 600_000 }, () => {
  it('contains neither the operator nor the Kubernetes client', async () => {
    const { code, sources } = await bundlePlugin();
    expect(sources).toContain('cli/kube/doctor.ts');
    expect(code.includes(ROOT), 'it names the checkout').toBe(false);
    const ofOperator = /@kubernetes\/|^cli\/operator\.ts|start-operator|start-replica|api-client/;
    expect(sources.filter((source) => ofOperator.test(source))).toEqual([]);
  });

  it('runs standalone from PATH, without Node or the checkout', async () => {
    const folder = createFolder();
    onTestFinished(() => folder.remove());
    symlinkSync(join(findPrograms(), 'kubectl'), folder.pathOf('kubectl'));
    const script = scriptOf('docs/kubernetes/install.md#the-kubectl-plugin', {
      FOLDER: folder.path,
      make: 'make -o node_modules/.installed',
    });
    const installed = await run('sh', ['-ec', script], {
      cwd: ROOT,
      env: { PATH: `${folder.path}:${process.env.PATH}` },
    });
    const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { version: string };
    expect(installed.stdout.trim().split('\n').at(-1)).toBe(version);

    const server = await startApiServer();
    onTestFinished(() => server.stop());
    const env = {
      PATH: folder.path,
      HOME: folder.path,
      KUBECONFIG: server.kubeconfig,
      NODE_OPTIONS: '--require=/none',
    };
    await expect(run('kubectl', ['flyball', 'doctor'], { cwd: folder.path, env })).rejects.toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/^error not-installed: [^\n]* Fix: helm install [^\n]*\n$/),
      stderr: expect.stringContaining('caused by those above: 2'),
    });
  });
});
