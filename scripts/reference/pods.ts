// The tables of docs/reference/pods.md.

import type { SettingsTable } from '../../lib/runtime/settings.ts';
import { POD_KEYS, type PodKey } from '../../operator/inject/pod-keys.ts';
import { SIDECAR_SETTINGS } from '../../sidecar/settings/settings.ts';
import { SETTINGS_IN_CLUSTER, type WayInCluster } from '../settings-in-cluster.ts';
import { code, type Sections, table } from './markdown.ts';
import { nameOf, renderForms } from './settings.ts';

const KEYS = Object.values<PodKey>(POD_KEYS);
const SETTINGS: SettingsTable = SIDECAR_SETTINGS;

export const POD_SECTIONS: Sections = {
  keys: table(
    ['key', 'kind', 'form', 'default', 'meaning'],
    KEYS.map(({ key, kind, parser, otherwise, doc }) => [code(key), kind, code(parser.form), otherwise, doc]),
  ),
  forms: renderForms(KEYS.map(({ key, parser }) => ({ name: key, parser }))),
  settings: table(
    ['setting', 'in a cluster'],
    [...Map.groupBy(Object.entries(SETTINGS_IN_CLUSTER), ([, way]) => describeWay(way))].map(
      ([way, settings]) => [settings.map(([name]) => code(nameOf(SETTINGS[name] ?? {}))).join(', '), way],
    ),
  ),
};

function describeWay(way: WayInCluster): string {
  if ('annotation' in way) return `the annotation ${code(POD_KEYS[way.annotation].key)}`;
  if ('value' in way) return `the chart value ${code(way.value)}`;
  return 'injected' in way ? `set by injection: ${way.injected}` : `not available: ${way.none}`;
}
