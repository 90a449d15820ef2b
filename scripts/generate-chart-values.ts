// Writes the schema of the chart's values and its README with their table: node scripts/generate-chart-values.ts
//
// helm/flyball/values.yaml is the single source: each value has a comment, which ends with the type in brackets where
// the value itself does not show it, such as [1..15], [Ignore|Fail] or [quantity]. The files in ENTRY_VALUES describe
// the entries of `gateways` and `fences` in the same way.

import { readFileSync, writeFileSync } from 'node:fs';
import { isMap, isScalar, type Node, type Pair, parseDocument, type YAMLMap } from 'yaml';

type Schema = Readonly<Record<string, unknown>>;

/** An object with these fields and no others. */
function fields(properties: Readonly<Record<string, Schema>>, required: readonly string[] = []): Schema {
  return {
    type: 'object',
    properties,
    additionalProperties: false,
    ...(required.length > 0 && { required }),
  };
}

const list = (items: Schema): Schema => ({ type: 'array', items });
const mapOf = (additionalProperties: Schema): Schema => ({ type: 'object', additionalProperties });
const oneOf = (...words: readonly unknown[]): Schema => ({ enum: words });
const TEXT = { type: 'string' };
const INTEGER = { type: 'integer' };
const ANY_OBJECT = { type: 'object' };
const BY_NAMESPACE = { ...ANY_OBJECT, propertyNames: { pattern: '^[a-z0-9]([a-z0-9-]*[a-z0-9])?$' } };
/** The schema of a Kubernetes quantity. A plain number can only be an amount of CPU. */
const QUANTITY = {
  type: ['string', 'number'],
  minimum: 0,
  maximum: 1_000,
  pattern: '^[0-9]+(\\.[0-9]+)?(m|k|[MGT]|[KMGT]i)?$',
};

/** An empty list or map is rejected, because the API server would drop it, and the stored rule would then differ. */
const SELECTOR = fields({
  matchLabels: { ...mapOf(TEXT), minProperties: 1 },
  matchExpressions: {
    ...list(
      fields({ key: TEXT, operator: TEXT, values: { ...list(TEXT), minItems: 1 } }, ['key', 'operator']),
    ),
    minItems: 1,
  },
});
/** The API server ignores a misspelled field, which would make a peer match more. */
const PEER = fields({
  podSelector: SELECTOR,
  namespaceSelector: SELECTOR,
  ipBlock: fields({ cidr: TEXT, except: { ...list(TEXT), minItems: 1 } }, ['cidr']),
});
const HOST_FORMS = [
  '(\\*?\\.)?[A-Za-z0-9_][A-Za-z0-9_.-]*(:[0-9]+)?',
  '[0-9.]+/([12]?[0-9]|3[0-2])',
  '[0-9A-Fa-f]*:[0-9A-Fa-f:.]+(/([1-9]?[0-9]|1[01][0-9]|12[0-8]))?',
  '\\[[0-9A-Fa-f:.]+\\](:[0-9]+)?',
];

/**
 * The bracketed type markers and their human-readable names. Kubernetes types are validated only enough to catch typos.
 */
const TYPES: Readonly<Record<string, { readonly words: string; readonly schema: Schema }>> = {
  quantity: { words: 'amount', schema: QUANTITY },
  limit: { words: 'amount', schema: { ...QUANTITY, pattern: `^$|${QUANTITY.pattern}` } },
  bytes: { words: 'amount in Mi or Gi', schema: { ...TEXT, pattern: '^([1-9][0-9]{0,5}[MG]i)?$' } },
  address: { words: 'URL without a path', schema: { ...TEXT, pattern: '^(https?://[^/?#@ ]+/?)?$' } },
  prefix: { words: '/NAME/', schema: { ...TEXT, pattern: '^(/[A-Za-z0-9_.-]{1,63}/)?$' } },
  // `--set` passes fractional numbers as strings.
  ratio: {
    words: '0 to 1',
    schema: { type: ['number', 'string'], minimum: 0, maximum: 1, pattern: '^(0(\\.[0-9]+)?|1(\\.0+)?)$' },
  },
  texts: { words: 'list of strings', schema: list(TEXT) },
  hosts: {
    words: 'list of hosts and networks',
    schema: list({ ...TEXT, pattern: `^(${HOST_FORMS.join('|')})$` }),
  },
  strings: { words: 'map of strings', schema: mapOf(TEXT) },
  entries: {
    words: 'map of SECRET/ENTRY',
    schema: mapOf({ ...TEXT, pattern: '^[a-z0-9][a-z0-9.-]*/[A-Za-z0-9_.-]+$' }),
  },
  gateways: {
    words: 'map of gateways',
    schema: BY_NAMESPACE,
  },
  fences: { words: 'map of fences', schema: BY_NAMESPACE },
  // A rule without ports could include the port by which sidecars test their fence.
  egress: {
    words: 'list of NetworkPolicyEgressRule',
    schema: list(
      fields(
        {
          to: { ...list(PEER), minItems: 1 },
          ports: {
            ...list(fields({ port: INTEGER, protocol: oneOf('TCP', 'UDP', 'SCTP') }, ['port'])),
            minItems: 1,
          },
        },
        ['to', 'ports'],
      ),
    ),
  },
  ports: { words: 'list of ports', schema: list({ ...INTEGER, minimum: 1, maximum: 65_535 }) },
  references: { words: 'list of names', schema: list(fields({ name: TEXT }, ['name'])) },
  resources: {
    words: 'ResourceRequirements',
    schema: fields({ requests: mapOf(QUANTITY), limits: mapOf(QUANTITY) }),
  },
  affinity: {
    words: 'Affinity',
    schema: fields({ nodeAffinity: ANY_OBJECT, podAffinity: ANY_OBJECT, podAntiAffinity: ANY_OBJECT }),
  },
  tolerations: {
    words: 'list of Toleration',
    schema: list(
      fields({
        key: TEXT,
        value: TEXT,
        tolerationSeconds: INTEGER,
        operator: oneOf('Exists', 'Equal', 'Lt', 'Gt'),
        effect: oneOf('NoSchedule', 'PreferNoSchedule', 'NoExecute'),
      }),
    ),
  },
  spread: {
    words: 'list of TopologySpreadConstraint',
    schema: list(
      fields(
        {
          maxSkew: INTEGER,
          minDomains: INTEGER,
          topologyKey: TEXT,
          labelSelector: ANY_OBJECT,
          whenUnsatisfiable: oneOf('DoNotSchedule', 'ScheduleAnyway'),
          nodeAffinityPolicy: oneOf('Honor', 'Ignore'),
          nodeTaintsPolicy: oneOf('Honor', 'Ignore'),
          matchLabelKeys: list(TEXT),
        },
        ['maxSkew', 'topologyKey', 'whenUnsatisfiable'],
      ),
    ),
  },
  env: {
    words: 'list of EnvVar',
    schema: list(fields({ name: TEXT, value: TEXT, valueFrom: ANY_OBJECT }, ['name'])),
  },
};

/** A table row for a chart value, or for a group of values. */
type Row = { readonly path: string; readonly type: string; readonly written: string; readonly doc: string };

/** The type of one value, from the brackets or else from the value itself. */
function typeOf(marker: string | undefined, value: unknown): { words: string; schema: Schema } {
  const known = TYPES[marker ?? ''];
  if (known !== undefined) return known;
  const [, from, to] = /^(\d+)\.\.(\d+)$/.exec(marker ?? '') ?? [];
  if (from !== undefined)
    return { words: `${from} to ${to}`, schema: { ...INTEGER, minimum: Number(from), maximum: Number(to) } };
  if (marker?.includes('|')) {
    const words = marker.split('|').map((word) => (typeof value === 'number' ? Number(word) : word));
    return { words: words.join(' or '), schema: oneOf(...words) };
  }
  if (marker === undefined && typeof value === 'string') return { words: 'string', schema: TEXT };
  if (marker === undefined && typeof value === 'boolean')
    return { words: 'true or false', schema: { type: 'boolean' } };
  throw new Error(`values.yaml: no type can be seen for ${JSON.stringify(value)} [${marker}]`);
}

/** Returns a key's comment. The parser attaches the first key's comment to the map. */
function commentOf(map: YAMLMap, pair: Pair): string {
  const key = pair.key as Node;
  const comment = key.commentBefore ?? (map.items[0] === pair ? map.commentBefore : undefined) ?? '';
  return comment.replace(/\s*\n\s*/g, ' ').trim();
}

/** The schema of a group, and a row for each value in it. */
function describe(map: YAMLMap, path: string, rows: Row[]): Record<string, Schema> {
  const properties: Record<string, Schema> = {};
  for (const pair of map.items) {
    const name = String(isScalar(pair.key) ? pair.key.value : pair.key);
    const place = `${path}${name}`;
    const [, description = '', marker] = /^(.*?)(?: \[([^[\]]+)\])?$/.exec(commentOf(map, pair)) ?? [];
    if (isMap(pair.value) && marker === undefined) {
      if (description !== '') rows.push({ path: place, type: '', written: '', doc: description });
      properties[name] = fields(describe(pair.value, `${place}.`, rows));
      continue;
    }
    if (description === '') throw new Error(`values.yaml: ${place} has no comment`);
    const value = (pair.value as Node).toJSON();
    const { words, schema } = typeOf(marker, value);
    rows.push({ path: place, type: words, written: JSON.stringify(value), doc: description });
    properties[name] = { description, ...schema, ...describeEntries(place, rows) };
  }
  return properties;
}

/** For each map of namespaces, the file with the defaults of an entry. */
const ENTRY_VALUES: Readonly<Record<string, string>> = {
  gateways: 'gateway-values.yaml',
  fences: 'fence-values.yaml',
};

/** Describes the entries of such a map. An entry may be null, which is how `--set` removes one. */
function describeEntries(place: string, rows: Row[]): Schema {
  const file = ENTRY_VALUES[place];
  if (file === undefined) return {};
  const entry = fields(describe(readValues(file), `${place}.NAMESPACE.`, rows));
  return { additionalProperties: { ...entry, type: ['object', 'null'] } };
}

function readValues(file: string): YAMLMap {
  const { contents } = parseDocument(readFileSync(new URL(`helm/flyball/${file}`, root), 'utf8'));
  if (!isMap(contents)) throw new Error(`${file}: holds no values`);
  return contents;
}

const root = new URL('../', import.meta.url);
const rows: Row[] = [];
const schema = {
  $schema: 'http://json-schema.org/draft-07/schema#',
  ...fields({
    ...describe(readValues('values.yaml'), '', rows),
    // Values that a parent chart passes to its subcharts.
    global: ANY_OBJECT,
    enabled: { type: 'boolean' },
  }),
};
writeFileSync(new URL('helm/flyball/values.schema.json', root), `${JSON.stringify(schema, null, 2)}\n`);

const PAGE = `# The Helm chart of Flyball

<!-- Generated by scripts/generate-chart-values.ts: edit values.yaml instead. -->

\`\`\`sh
helm install flyball helm/flyball --namespace flyball --create-namespace --wait
helm test flyball --namespace flyball     # checks that a sidecar works
\`\`\`

A checkout's chart needs its image first. How to build that, and how to operate Flyball: [docs/kubernetes/install.md](../../docs/kubernetes/install.md). You can use any release name and namespace. \`values-ha.yaml\` is
for clusters that must not stop. A value that is not in this table is rejected.

| value | type | default | what it does |
|---|---|---|---|
${rows.map(({ path, type, written, doc }) => `| \`${path}\` | ${type} | ${written === '' ? '' : `\`${written}\``} | ${doc.replaceAll('|', '\\|')} |`).join('\n')}
`;
writeFileSync(new URL('helm/flyball/README.md', root), PAGE);
