// A simulated laptop with Flyball installed: Linux namespaces with only loopback and a private /tmp, /run and cgroup
// tree.

import { execFile } from 'node:child_process';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { createFolder } from '../../folder.ts';

const ROOT = join(import.meta.dirname, '../../..');

/** The checkout, which may be in the real /tmp. */
export const CHECKOUT = '/run/checkout';
const NODE = join(CHECKOUT, relative(ROOT, process.execPath));

export const MOCK_URL = 'http://127.0.0.1:9000/v1';

/** Makes one call of about $0.025 for each argument, or a single call if there are none, and prints each status. */
const AGENT = `import json, os, sys, urllib.error, urllib.request
body = json.dumps({"model": "gpt-5", "max_completion_tokens": 8, "messages": [{"role": "user", "content": "Hello " * 20000}]})
headers = {"content-type": "application/json", "authorization": "Bearer " + os.environ.get("OPENAI_API_KEY", "any")}
request = urllib.request.Request(os.environ["OPENAI_BASE_URL"] + "/chat/completions", body.encode(), headers)
for name in sys.argv[1:] or ["agent"]:
    try: print(name, urllib.request.urlopen(request).status)
    except urllib.error.HTTPError as error: print(name, error.code)
`;

/**
 * systemd and Docker create cgroups, so the laptop gets a subtree, which is removed at the end. Mounting it from a new
 * cgroup namespace leaves the machine's options, such as `nsdelegate`, unchanged.
 */
const OUTER = `mkdir cgroups; unshare --cgroup mount -t cgroup2 none cgroups
own=cgroups/flyball-test-$$
mkdir $own; trap 'while grep -q "populated 1" $own/cgroup.events; do sleep 0.05; done; find $own -depth -type d -exec rmdir {} +' EXIT
sh -ec "echo 0 > $own/cgroup.procs
  exec timeout --signal=KILL $1 unshare --cgroup --mount --net --pid --fork --mount-proc --kill-child bash -e laptop.sh"
`;

/** The package is packed by hand, because `npm pack` would rebuild it. pack.system.test.ts runs the real installation. */
const SETUP = `ip link set lo up
# With cgroup v2, the kernel refuses to mount the hierarchy directly on top of itself.
mount -t tmpfs tmpfs /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs /run
mkdir -p ${CHECKOUT} /run/laptop /run/bin
mount --rbind ${ROOT} ${CHECKOUT}; mount --bind . /run/laptop; cd /run/laptop/home; mount -t tmpfs tmpfs /tmp
ln -s "$(python3 -c 'import sys; print(sys.executable)')" /run/bin/python
export SHELL=/bin/bash HOME=/run/laptop/home PATH=/run/laptop/home/.local/bin:/run/bin:$PATH
export npm_config_offline=true npm_config_audit=false npm_config_cache=/run/npm
tar -cf /run/flyball.tar -C ${CHECKOUT} --transform 's,^,package/,S' package.json bin deploy docs examples/policies dist/bundle dist/dashboard
npm install --global --prefix ~/.local --loglevel=error /run/flyball.tar >/dev/null
ln -s ${NODE} ~/.local/lib/node_modules/flyball/dist/node
wait_for() { timeout 60 sh -c 'until curl -so /dev/null "$0"; do sleep 0.05; done' "$1"; }
start_mock() { "$@" ${NODE} ${CHECKOUT}/examples/provider/main.ts --port 9000 >/dev/null & }
`;

/** Starts the user's real service manager, as a login does. The log of its services is printed if the script fails. */
export const LOG_IN = `mkdir -p /run/systemd/system /run/user/0 ~/.config/systemd
export XDG_RUNTIME_DIR=/run/user/0
printf '[Manager]\\nDefaultStandardOutput=inherit\\n' > ~/.config/systemd/user.conf
log_in() {
  env -i HOME=$HOME XDG_RUNTIME_DIR=$XDG_RUNTIME_DIR /lib/systemd/systemd --user --log-target=console >>/run/journal 2>&1 &
  manager=$!
  until systemctl --user is-system-running 2>&1 | grep -qE 'running|degraded'; do kill -0 $manager; sleep 0.05; done
}
log_out() { systemctl --user exit; wait $manager; }
trap 'cat /run/journal >&2' ERR
log_in
`;

type Options = { readonly files?: Readonly<Record<string, string>>; readonly seconds?: number };

/** Runs the scripts in one bash, in a home that has `agent.py` and `files`. Needs root. Rejects if a command fails. */
export async function runOnLaptop(
  scripts: readonly string[],
  { files = {}, seconds = 170 }: Options = {},
): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const inHome = Object.entries({ 'agent.py': AGENT, ...files }).map(([name, text]) => [
    `home/${name}`,
    text,
  ]);
  const folder = createFolder({ 'laptop.sh': [SETUP, ...scripts].join('\n'), ...Object.fromEntries(inHome) });
  const options = { cwd: folder.path, env: { PATH: `${process.env.PATH}:/usr/sbin` } };
  try {
    const run = promisify(execFile)('unshare', ['--mount', 'sh', '-ec', OUTER, 'sh', `${seconds}`], options);
    run.child.stdin?.end();
    return await run.catch(({ stdout, stderr }) => Promise.reject(new Error(`${stdout}\n${stderr}`)));
  } finally {
    folder.remove();
  }
}
