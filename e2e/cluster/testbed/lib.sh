# shellcheck shell=bash disable=SC2034
# Settings and functions that the testbed's scripts share. KUBE_NETNS names the cluster and its network namespace.
set -euo pipefail
HERE=$(cd "${BASH_SOURCE[0]%/*}" && pwd)

die() { echo "error: $*" >&2; exit 1; }

# The name becomes part of paths that `down` deletes.
[[ ${KUBE_NETNS:-} =~ ^[a-z][a-z0-9-]*$ ]] ||
  die "invalid cluster name \"${KUBE_NETNS:-}\": KUBE_NETNS must consist of lowercase letters, digits and hyphens"
[ "$EUID" = 0 ] || die "the testbed needs root to create namespaces: see CONTRIBUTING.md#clusters"

STATE=${XDG_CACHE_HOME:-${HOME:-/tmp}/.cache}/flyball/testbed/$KUBE_NETNS
CGROUP=testbed-$KUBE_NETNS
export PATH=$STATE/bin:$PATH:/usr/sbin KUBECONFIG=$STATE/kubeconfig
unset HELM_NAMESPACE "${!HELM_KUBE@}" # they would override that kubeconfig

# These addresses exist only in the cluster's network namespaces.
NODE_NET=10.95.0 # node N is $NODE_NET.N
POD_NET=10.244   # its pods are in $POD_NET.N.0/24
SERVICE_CIDR=10.96.0.0/16
API_IP=10.96.0.1
DNS_IP=10.96.0.10

# netns N: prints the name of the network namespace of node N.
netns() { if [ "$1" = 1 ]; then echo "$KUBE_NETNS"; else echo "$KUBE_NETNS.node$1"; fi; }

# wait_for WHAT COMMAND...: repeats the command until it succeeds.
wait_for() {
  local deadline=$((SECONDS + 180))
  until "${@:2}" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || die "timed out waiting for $1: see the logs in $STATE/node*/log"
    sleep 0.2
  done
}

# init_pid FOLDER: prints the ID of the init process of the node with this state folder. Fails if it is not running.
init_pid() { [ -e "$1/pid" ] && pgrep --parent "$(<"$1/pid")" --full node-init; }

# in_node FOLDER COMMAND...: runs the command in the network, mount and PID namespaces of that node.
in_node() {
  local pid
  pid=$(init_pid "$1") || die "${1##*/} of cluster \"$KUBE_NETNS\" is not running"
  nsenter --target "$pid" --net --mount --pid -- "${@:2}"
}
