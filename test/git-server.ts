// A git server that demands Basic authentication, and a git client without the user's configuration.

import { execFile, spawn } from 'node:child_process';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { temporaryFolder } from './temporary-folder.ts';

const IDENTITY = ['-c', 'user.name=Agent', '-c', 'user.email=agent@example.com'];

/** Runs git in a folder, and resolves to its output. Rejects if git fails. */
export async function git(
  cwd: string,
  words: readonly string[],
  more: NodeJS.ProcessEnv = {},
): Promise<string> {
  const env = {
    PATH: process.env.PATH,
    HOME: cwd,
    GIT_CONFIG_NOSYSTEM: '1',
    GIT_TERMINAL_PROMPT: '0',
    ...more,
  };
  return (await promisify(execFile)('git', [...IDENTITY, ...words], { cwd, env })).stdout.trim();
}

/** Creates an empty repository at the path `/acme/app.git`. `login` is the `USER:PASSWORD` that it accepts. */
export async function createGitServer(login: string) {
  const root = temporaryFolder();
  await git(root, ['init', '--bare', '--initial-branch=main', 'acme/app.git']);
  const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { method, url = '', headers } = request;
    if (headers.authorization !== `Basic ${btoa(login)}`) {
      response.writeHead(401, { 'www-authenticate': 'Basic realm="git"' }).end();
      return;
    }
    const [PATH_INFO, QUERY_STRING] = url.split('?');
    const env = {
      PATH: process.env.PATH,
      GIT_PROJECT_ROOT: root,
      GIT_HTTP_EXPORT_ALL: '1',
      REMOTE_USER: 'bot',
      REQUEST_METHOD: method,
      PATH_INFO,
      QUERY_STRING,
      CONTENT_TYPE: headers['content-type'],
      HTTP_CONTENT_ENCODING: headers['content-encoding'],
      HTTP_GIT_PROTOCOL: headers['git-protocol']?.toString(),
    };
    const backend = spawn('git', ['http-backend'], { env, stdio: ['pipe', 'pipe', 'ignore'] });
    request.pipe(backend.stdin.on('error', () => undefined));
    const output = await buffer(backend.stdout);
    const end = output.indexOf('\r\n\r\n');
    const lines = output.toString('latin1', 0, end).split('\r\n');
    const { Status = '200', ...fields } = Object.fromEntries(lines.map((line) => line.split(': ')));
    response.writeHead(Number.parseInt(Status, 10), fields).end(output.subarray(end + 4));
  };
  return { serve, readHead: () => git(join(root, 'acme/app.git'), ['rev-parse', 'main']) };
}
