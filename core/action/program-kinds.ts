// Groups programs by what their arguments mean. A program that is in no group may have subcommands, and may run its
// arguments, so a gap in these lists causes a needless question rather than a missed action.

import { wordsIn } from './tool-words.ts';

const setOf = (list: string): ReadonlySet<string> => new Set(wordsIn(list));

/** Programs that only read local files and print text. */
export const LOCAL_READERS =
  setOf(`ack ag basename cat cd cmp column comm cut diff dirname du echo egrep false fd fgrep
  file find grep head jq less ls man more nl printf pwd readlink realpath rg sed sort stat strings tail test [ [[ tr
  tree true type uniq wc which yq`);

export const SHELLS = setOf('sh bash zsh dash ksh ash fish su pwsh powershell');

export const SQL_CLIENTS = setOf('psql mysql mariadb sqlite3 duckdb sqlcmd clickhouse-client pgcli mycli');

/** Programs whose operands are files or text, and never a subcommand. */
export const PLAIN_PROGRAMS = LOCAL_READERS.union(SQL_CLIENTS).union(
  setOf(`alias apply_patch apropos awk bat black case chmod chown cloc code command cp curl declare del eslint
    export for function gofmt gzip hash id jest journalctl kill killall ldd ln local logger lsof md5sum mkdir mktemp
    mv mypy nano notify-send open pgrep pidof pkill prettier ps pushd pytest rd read remove-item rimraf rm rmdir
    rsync say scp select set sha1sum sha256sum shasum shellcheck shred systemctl tac tar tee tldr touch tput trash
    tsc unlink unset unzip vi vim vitest wget whatis whereis xxd yes zip`),
);

/** Their `remove` and `prune` only uninstall local packages. */
export const PACKAGE_MANAGERS =
  setOf(`apk apt apt-get asdf brew bun bundle cargo composer conda deno dnf dotnet gem go
  mamba micromamba mise npm nvm pacman pdm pip pip3 pipenv pipx pnpm poetry rustup snap uv yarn yum`);

/** The command lines of clouds and clusters. Apart from their own settings, all that they change is remote. */
export const CLOUD_CLIENTS =
  setOf(`argocd aws az cf doctl eksctl exo flux fluxctl fly flyctl gcloud hcloud helmfile heroku ibmcloud linode-cli
  nomad oci openstack scw`);

/** Programs that run a command only after a word such as `exec`. Before it, `rm` is a subcommand of their own. */
export const SUBCOMMAND_PROGRAMS = PACKAGE_MANAGERS.union(
  setOf('aws az docker docker-compose gcloud gh git helm hg jj kubectl podman redis-cli terraform'),
);
