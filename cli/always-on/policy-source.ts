// Adds the user's always-on policies to those that a command names.

import { limitLabel, policyLabel } from '../../core/denial/denial.ts';
import type { Policy } from '../../core/policy/policy.ts';
import type { PolicyLoad, PolicySource } from '../../core/policy/policy-source.ts';
import { ALWAYS_ON } from './config.ts';

const BROKEN = `the always-on policies apply to every run: fix them, run flyball always-on off, or set ${ALWAYS_ON.env}=false`;

type Loaded = Extract<PolicyLoad, { kind: 'loaded' }>;

/** Returns a source with the policies of both. An invalid edit of one does not block edits of the other. */
export function withAlwaysOn(alwaysOn: PolicySource, named: PolicySource): PolicySource {
  const sources = [alwaysOn, named];
  let loads: PolicyLoad[] = [];
  const combine = (): PolicyLoad =>
    loads.find(({ kind }) => kind === 'broken') ?? merge(...(loads as [Loaded, Loaded]));
  return {
    load: async () => {
      loads = await Promise.all(sources.map((source) => source.load()));
      const [own] = loads;
      return own?.kind === 'broken' ? { ...own, warnings: [...(own.warnings ?? []), BROKEN] } : combine();
    },
    watch: (changed) => {
      for (const [at, source] of sources.entries())
        source.watch((load) => {
          if (load.kind === 'loaded') loads[at] = load;
          changed(load.kind === 'loaded' ? combine() : load);
        });
    },
    close: () => {
      for (const source of sources) source.close();
    },
  };
}

/**
 * Equal names are common, because `flyball init` of 0.4 calls every policy `limits`. The always-on policy keeps its name, and
 * with it the usage that it shares with other processes. An exact copy of it is dropped.
 */
function merge(alwaysOn: Loaded, named: Loaded): Loaded {
  const policies = alwaysOn.policies.map((policy): Policy => ({ ...policy, isAlwaysOn: true }));
  const documents = [...alwaysOn.documents];
  const warnings = [...alwaysOn.warnings, ...warnOfUnshared(policies), ...named.warnings];
  const reserved = new Set(policies.map(policyLabel));
  const taken = new Set([...reserved, ...named.policies.map(policyLabel)]);
  for (const [at, policy] of named.policies.entries()) {
    const document = named.documents[at] as string;
    if (alwaysOn.documents.includes(document)) continue;
    const name = reserved.has(policyLabel(policy)) ? freeNameOf(policy, taken) : policy.name;
    if (name !== policy.name)
      warnings.push(
        `an always-on policy is also named ${policy.name}, so this command's applies as ${name}: rename one`,
      );
    policies.push(name === policy.name ? policy : { ...policy, name });
    documents.push(document);
  }
  return { kind: 'loaded', policies, documents, warnings };
}

/** Returns one warning that names all limits whose state stays in each process, if there are any. */
function warnOfUnshared(policies: readonly Policy[]): string[] {
  const names = policies.flatMap((policy) => {
    const label = policyLabel(policy);
    return [
      ...policy.limits.filter(({ unit }) => unit === 'Sessions').map(({ name }) => limitLabel(label, name)),
      ...(policy.sessions?.maxAgeMs === undefined ? [] : [`spec.sessions.maxAge of ${label}`]),
      ...(policy.adaptive === undefined ? [] : [`spec.adaptive of ${label}`]),
      ...(policy.anomaly === 'None' ? [] : [`spec.anomaly of ${label}`]),
    ];
  });
  const fix = 'To share them, start runs with --join and the URL of the user service';
  return names.length === 0
    ? []
    : [`these always-on limits apply to each run separately: ${names.join(', ')}. ${fix}`];
}

function freeNameOf(policy: Policy, taken: ReadonlySet<string>): string {
  for (let number = 2; ; number++) {
    const name = `${policy.name}-${number}`;
    if (!taken.has(policyLabel({ ...policy, name }))) return name;
  }
}
