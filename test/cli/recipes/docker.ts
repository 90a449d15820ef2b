// A real Docker engine for the simulated laptop.

import { CHECKOUT } from './laptop.ts';

/** The laptop's network is isolated, so the engine needs no iptables. containerd writes to /opt. */
export const START_DOCKER = `export PATH=${CHECKOUT}/.cache/docker/usr/bin:${CHECKOUT}/.cache/docker/usr/sbin:$PATH
mkdir -p ~/.docker/cli-plugins && ln -s ${CHECKOUT}/.cache/docker/compose/bin/docker-compose ~/.docker/cli-plugins/
echo '{"deprecated-key-path": "/run/docker-key.json"}' > /run/daemon.json
mkdir /run/opt /run/work; mount -t overlay overlay -o lowerdir=/opt,upperdir=/run/opt,workdir=/run/work /opt
dockerd --log-level error --config-file /run/daemon.json --data-root /run/laptop/docker --iptables=false --ip-forward=false >/run/journal 2>&1 &
trap 'cat /run/journal >&2; docker compose logs >&2' ERR
until docker version >/dev/null 2>&1; do kill -0 $!; sleep 0.05; done
`;
