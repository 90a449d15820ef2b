// Runs the recipe for OpenClaw as a service: the real gateway, installed by its own command, under the real systemd.

import assert from 'node:assert/strict';
import { scriptOf } from '../../../e2e/manual.ts';
import { HOSTS, PUBLIC_ADDRESS } from '../../cli/capture/internet.ts';
import { CHECKOUT, LOG_IN, runOnLaptop } from '../../cli/recipes/laptop.ts';
import { ANSWER } from '../trial.ts';

const START_PROVIDERS = `ip addr add ${PUBLIC_ADDRESS}/32 dev lo
printf '127.0.0.1 localhost\\n${PUBLIC_ADDRESS} ${HOSTS.join(' ')}\\n' > /run/hosts; mount --bind /run/hosts /etc/hosts
ln -s ${CHECKOUT}/node_modules/node/bin/node ${CHECKOUT}/.cache/clients/node_modules/.bin/openclaw ~/.local/bin/
node ${CHECKOUT}/test/real-agents/service/providers/main.ts > /run/trust &
until [ -s /run/trust ]; do kill -0 $!; sleep 0.05; done
cat /run/trust >> ~/.config/flyball/service.env
`;

/** OpenClaw installs a service only for the home folder listed in /etc/passwd. */
const OWN_ACCOUNT = `echo "root:x:0:0::$HOME:/bin/sh" > /run/passwd; mount --bind /run/passwd /etc/passwd; export USER=root`;

/**
 * OpenClaw checks the system service manager for a conflicting unit. A second manager without units stands in for it.
 */
const SYSTEM_MANAGER = `mkdir -p /sys/fs/cgroup/system /sys/fs/cgroup/user /run/systemd/system /run/dbus
(echo 0 > /sys/fs/cgroup/system/cgroup.procs; exec env -i HOME=/run XDG_RUNTIME_DIR=/run /lib/systemd/systemd --user) &
echo 0 > /sys/fs/cgroup/user/cgroup.procs
until systemctl is-system-running 2>&1 | grep -qE 'running|degraded'; do kill -0 $!; sleep 0.05; done
ln -s /run/bus /run/dbus/system_bus_socket
`;

const CONFIG = {
  gateway: {
    mode: 'local',
    auth: { mode: 'token', token: 'dummy' },
    http: { endpoints: { chatCompletions: { enabled: true } } },
  },
  agents: { defaults: { model: { primary: 'anthropic/claude-sonnet-4-6' } } },
};

const ASK = `ask() {
  curl -s --retry 150 --retry-delay 1 --retry-connrefused http://127.0.0.1:18789/readyz >/dev/null
  curl -s -H 'authorization: Bearer dummy' -H 'content-type: application/json' \\
    -d '{"model": "openclaw", "messages": [{"role": "user", "content": "Say hello"}]}' http://127.0.0.1:18789/v1/chat/completions
  echo
}`;

const { stdout } = await runOnLaptop(
  [
    OWN_ACCOUNT,
    SYSTEM_MANAGER,
    LOG_IN,
    scriptOf('docs/guides/always-on.md#turn-it-on'),
    `(${scriptOf('docs/guides/user-service.md#write-the-settings')}) | sed -n 's/^Your confirmation code: //p' > /run/code`,
    START_PROVIDERS,
    scriptOf('docs/guides/user-service.md#on-linux'),
    scriptOf('docs/guides/user-service.md#base-urls-for-an-editor'),
    scriptOf('docs/guides/openclaw.md#openclaw-as-a-service'),
    ASK,
    'ask; flyball stop --agent openclaw; ask; flyball resume --agent openclaw < /run/code',
    'log_out; log_in; ask',
    'systemctl --user stop openclaw-gateway flyball; flyball usage',
  ],
  {
    files: {
      '.openclaw/openclaw.json': JSON.stringify(CONFIG),
      '.openclaw/.env': 'ANTHROPIC_API_KEY=dummy\n',
    },
    seconds: 200,
  },
);
assert.match(
  stdout,
  new RegExp(`${ANSWER}.*is stopped.*lifted the stop on.*${ANSWER}.*\\nopenclaw +\\$0\\.`, 's'),
);
process.stdout.write('OpenClaw (service): as written\n');
