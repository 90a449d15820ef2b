import { expect, it } from 'vitest';
import { KUBECTL_FLYBALL } from '../../../cli/kube/commands.ts';

it.each(KUBECTL_FLYBALL.commands)('kubectl flyball $name accepts -n and -A', ({ table }) => {
  const flags = Object.values(table).map(({ short, flag }) => `${short} ${flag}`);
  expect(flags.filter((each) => /^-[nA] /.test(each)).sort()).toEqual([
    '-A --all-namespaces',
    '-n --namespace',
  ]);
});
