// Runs docs/guides/gateway-linux.md and the files of deploy/, as root in namespaces that have their own /etc and only
// loopback.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { scriptOf } from '../../../e2e/manual.ts';
import { APP_START } from '../../../scripts/image/app-layer.ts';
import { createFolder } from '../../folder.ts';

const ROOT = join(import.meta.dirname, '../../..');
const APP = '/opt/flyball/node_modules/flyball';

/** Calls without retries until the file `enough` exists, or once. Appends the id of each decision to `ids`. */
const AGENT = `import json, os, sys, urllib.request
body = json.dumps({"model": "gpt-5-mini", "max_completion_tokens": 8, "messages": [{"role": "user", "content": "hi"}]})
url = os.environ["OPENAI_BASE_URL"] + "/chat/completions"
while True:
    with urllib.request.urlopen(urllib.request.Request(url, body.encode(), {"content-type": "application/json"})) as answer:
        answer.read()
        with open("ids", "a") as ids: ids.write(answer.headers["flyball-decision"] + "\\n")
    if len(sys.argv) == 1 or os.path.exists("enough"): break
`;

const MACHINE = `ip link set lo up
tar -czf flyball.tgz -C ${ROOT} --transform 's,^,package/,' package.json bin deploy dist/bundle
for path in /etc /opt /usr/local/bin /var/lib /var/log; do
  mkdir -p upper$path work$path
  mount -t overlay overlay -o lowerdir=$path,upperdir=$PWD/upper$path,workdir=$PWD/work$path $path
done
mount -t tmpfs -o mode=755 tmpfs /run
install ${import.meta.dirname}/systemctl.sh /usr/local/bin/systemctl
ln -sf "$(command -v python3)" /usr/local/bin/python
echo '127.0.0.1 localhost team.example.com provider.example.com' > /etc/hosts
${process.execPath} ${ROOT}/examples/provider/main.ts --port 9000 >/dev/null &
export OPENAI_BASE_URL=http://provider.example.com:9000/v1
export npm_config_offline=true npm_config_audit=false npm_config_cache=$PWD/npm
trap 'cat /run/journal >&2' ERR
more_calls() { local from=$(wc -l < ids); until [ $(wc -l < ids) -gt $((from + 20)) ]; do kill -0 $load; sleep 0.02; done; }
`;

/** The first start would download this Node. */
const NODE = `touch ${APP}/dist/node && mount --bind ${process.execPath} ${APP}/dist/node`;

const MOCK_PROVIDER = `echo OPENAI_BASE_URL=$OPENAI_BASE_URL >> /etc/flyball/flyball.env
until curl -so /dev/null $OPENAI_BASE_URL/models; do sleep 0.05; done
`;

const UNDER_LOAD = `flyball run -- sh -c 'for each in 1 2 3; do python agent.py on & all="$all $!"; done
  for each in $all; do wait $each || exit 1; done' & load=$!
for round in 1 2 3; do more_calls; until [ -s /var/log/flyball/decisions.jsonl ]; do more_calls; done
${scriptOf('docs/guides/gateway-linux.md#rotate-the-log')} done
more_calls
${scriptOf('docs/guides/gateway-linux.md#restart')}
more_calls; touch enough; wait $load
`;

/** The command that a container engine would run, based on compose.yaml, the Containerfile and the image. */
function containerScript(): string {
  const read = (name: string): string => readFileSync(join(ROOT, 'deploy/container', name), 'utf8');
  const { user, env_file: envFile, volumes } = parse(read('compose.yaml')).services.flyball;
  expect(user).toBe(APP_START.user);
  const [, ...flags] = APP_START.command.map((word) => word.replace('/app', APP));
  const command = [
    `${APP}/dist/node`,
    ...flags,
    ...JSON.parse(/^CMD (.*)/m.exec(read('Containerfile'))?.[1] ?? ''),
  ];
  const mounts = volumes.map((volume: string) =>
    volume.replace(/^(.*?):(.*?)(?::(ro))?$/, 'mount -o bind,$3 $1 $2;'),
  );
  const [uid, gid] = user.split(':');
  return `unshare -m sh -efc 'for path in /etc /opt /var/lib /var/log; do mount -o remount,bind,ro $path; done
    ${mounts.join(' ')} mount -o remount,bind,rw /var/lib/flyball; mount -o remount,bind,rw /var/log/flyball
    exec setpriv --reuid ${uid} --regid ${gid} --clear-groups env -i -C / $(grep -v "^#" ${envFile}) ${command.join(' ')}' \
    2>>/run/journal & container=$!
  curl -fs --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:15582/readyz
  flyball run -- python agent.py
  kill $container; wait $container
  `;
}

it('a server set up by following the guide loses no calls or log lines, as a service or as a container', async () => {
  const folder = createFolder({ 'agent.py': AGENT });
  onTestFinished(folder.remove);
  const script = [
    MACHINE,
    scriptOf('docs/guides/gateway-linux.md#install', {
      '$(npm pack --loglevel=error --allow-git=all git+REPOSITORY)': 'flyball.tgz',
      'flyball --version': `${NODE}; flyball --version`,
    }),
    scriptOf('docs/guides/gateway-linux.md#set-up-the-service'),
    MOCK_PROVIDER,
    scriptOf('docs/guides/gateway-linux.md#make-the-certificate'),
    scriptOf('docs/guides/gateway-linux.md#give-tokens'),
    scriptOf('docs/guides/gateway-linux.md#start'),
    'stat -c "runs as %U" /proc/$(cat /run/flyball.pid)\n',
    scriptOf('docs/guides/gateway-agents.md#join'),
    scriptOf('docs/guides/gateway-agents.md#see-your-limits'),
    UNDER_LOAD,
    scriptOf('docs/guides/gateway-linux.md#watch-and-stop'),
    scriptOf('docs/guides/gateway-linux.md#revoke-with-a-file'),
    // The first run that fails may be one that the revocation aborted.
    'while flyball run -- true; do :; done; ! flyball run -- true; systemctl stop flyball; : > /etc/flyball/revoked\n',
    scriptOf('docs/guides/gateway-linux.md#in-a-container'),
    containerScript(),
    'ls /var/log/flyball; zcat -f /var/log/flyball/* > lines',
  ].join('');
  const alone = ['--mount', '--net', '--pid', '--fork', '--mount-proc', '--kill-child'];
  const env = { PATH: `/usr/local/bin:${process.env.PATH}:/usr/sbin`, HOME: folder.path };
  const options = { cwd: folder.path, env, timeout: 170_000, killSignal: 'SIGKILL' } as const;
  const { stdout, stderr } = await promisify(execFile)('unshare', [...alone, 'bash', '-ec', script], options);
  expect(stdout).toContain('runs as flyball');
  expect(stdout).toContain('"userVerified":true');
  expect(stdout).toContain('decisions.jsonl.1\ndecisions.jsonl.2.gz\ndecisions.jsonl.3.gz');
  expect(stderr).toContain('rejected this run: Your access has been revoked');
  expect(stderr).not.toMatch(/flyball\.service/);
  const linesOf = (name: string): string[] => readFileSync(folder.pathOf(name), 'utf8').trimEnd().split('\n');
  const logged = linesOf('lines').map((line) => JSON.parse(line));
  const expected = linesOf('ids').flatMap((id) => [`decision ${id}`, `settle ${id}`]);
  expect(logged.map(({ event, id }) => `${event} ${id}`).sort()).toEqual(expected.sort());
});
