// A kubectl whose cluster has one operator pod, which is a replica on this machine.

import { chmodSync } from 'node:fs';
import { OPERATOR_PORTS } from '../../cli/doctor/components.ts';
import { createFolder, type Folder } from '../folder.ts';
import { operatorOf, ownPod } from './doctor/healthy-cluster.ts';

const SCRIPT = `#!/bin/sh
folder=$(dirname "$0")
case "$*" in
  *port-forward*) echo $$ > "$folder/started"; mv "$folder/started" "$folder/forwarding"; cat "$folder/forwarded"; exec sleep 60 ;;
  *whoami*) printf ann ;;
  *) cat "$folder/resources" ;;
esac
`;

/** A folder for the front of PATH. \`forwarding\` in it holds the process id of the last port-forward. */
export function createKubectl(healthPort: number): Folder {
  const items = [
    { ...operatorOf('flyball', 1), kind: 'Deployment' },
    { ...ownPod('operator'), kind: 'Pod' },
  ];
  const folder = createFolder({
    kubectl: SCRIPT,
    resources: JSON.stringify({ items }),
    forwarded: `Forwarding from 127.0.0.1:${healthPort} -> ${OPERATOR_PORTS.health}\n`,
  });
  chmodSync(folder.pathOf('kubectl'), 0o755);
  return folder;
}
