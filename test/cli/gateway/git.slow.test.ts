// The real git as a caller of a gateway that holds the git server's password.

import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { listen } from '../../../lib/runtime/listen.ts';
import { createGitServer, git } from '../../git-server.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { ACCOUNT_KEY } from './objects/account.ts';
import { startSharedAccount } from './objects/shared-account.ts';

it("git clones and pushes with its gateway token, and the server gets the gateway's password", async () => {
  const { serve, readHead } = await createGitServer(`bot:${ACCOUNT_KEY}`);
  const server = createServer(serve);
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${await listen(server, '127.0.0.1', 0)}/acme`;
  const gateway = await startSharedAccount({ 'repos:basic:bot': url });
  onTestFinished(gateway.close);
  const [home, login] = [temporaryFolder(), `http.extraHeader=Authorization: Bearer ${gateway.ann}`];
  const clone = join(home, 'app');
  await git(home, ['clone', '--config', login, `${gateway.url}/upstream/repos/app.git`]);
  await git(clone, ['commit', '--allow-empty', '-m', 'Start']);
  await git(clone, ['push', 'origin', 'HEAD:main']);
  expect(await readHead()).toBe(await git(clone, ['rev-parse', 'HEAD']));
});
