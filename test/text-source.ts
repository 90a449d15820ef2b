// A policy source backed by a YAML string that a test can change.

import { parseAllDocuments } from 'yaml';
import { parsePolicies } from '../core/policy/parse.ts';
import type { Policy } from '../core/policy/policy.ts';
import type { PolicyLoad, PolicySource } from '../core/policy/policy-source.ts';

/** Creates a source with this text. Throws if the text is invalid. */
export function createTextSource(text: string): PolicySource & { set(text: string): void } {
  let load = loadOf(text);
  let changed: (load: PolicyLoad) => void = () => undefined;
  return {
    load: async () => load,
    watch: (callback) => {
      changed = callback;
    },
    set: (next) => {
      load = loadOf(next);
      changed(load);
    },
    close: () => undefined,
  };
}

function loadOf(text: string): PolicyLoad {
  const parsed = parseAllDocuments(text);
  const plain = (Array.isArray(parsed) ? parsed : []).map((document): unknown => document.toJS());
  const policies: Policy[] = [];
  for (const each of parsePolicies(plain)) {
    if (each.kind === 'invalid')
      throw new Error(each.problems.map(({ path, message }) => `${path} ${message}`).join('\n'));
    policies.push(each.policy);
  }
  return {
    kind: 'loaded',
    policies,
    documents: plain.map((document) => JSON.stringify(document)),
    warnings: [],
  };
}
