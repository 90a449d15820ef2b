// The fenced namespaces, as the chart tells them to an operator.

import type { V1NetworkPolicyEgressRule } from '@kubernetes/client-node';
import * as z from 'zod/mini';
import { attempt } from '../../core/common/attempt.ts';
import type { SettingParser } from '../../lib/runtime/setting-parsers.ts';
import type { Json } from '../inject/pod.ts';

export type EgressRule = Json<V1NetworkPolicyEgressRule>;

/** For each fenced namespace, the egress rules that the chart gives its pods, including the listed exceptions. */
export type Fences = ReadonlyMap<string, readonly EgressRule[]>;

const FENCES = z.record(z.string(), z.array(z.looseObject({})));

/** Parses the fences from JSON. The rules are only compared with others, so their fields are not validated. */
export function fences(): SettingParser<Fences> {
  return {
    form: 'JSON',
    hint: 'an object with a list of egress rules for each namespace',
    secret: false,
    parse: (text) => {
      const parsed = attempt(() => FENCES.parse(JSON.parse(text)));
      return parsed === undefined
        ? { kind: 'invalid', problem: 'is not a list of fences' }
        : { kind: 'valid', value: new Map(Object.entries(parsed)) };
    },
  };
}
