// No name that version 0.7 offered is gone, unless an upgrade step in the changelog has it in backticks. json-keys.system.test.ts
// checks the keys of its responses.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  createRegistry,
  type DescEnum,
  type DescField,
  type DescMessage,
  ScalarType,
} from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import type { Command } from '../../../cli/command/command.ts';
import { loadCommands } from '../../../cli/commands.ts';
import { toCommandWords } from '../../../cli/completion/command-words.ts';
import { KUBECTL_FLYBALL } from '../../../cli/kube/commands.ts';
import { ACTIONS } from '../../../core/action/actions.ts';
import { schemaOf } from '../../../core/policy/json-schema.ts';
import { ATTRIBUTES } from '../../../core/policy/when/attributes.ts';
import type { MetricDefinition } from '../../../lib/runtime/metric-definition.ts';
import { POD_KEYS } from '../../../operator/inject/pod-keys.ts';
import { OPERATOR_METRICS } from '../../../operator/kube/metrics.ts';
import { CONTROL_METRICS, USAGE_METRICS } from '../../../operator/metrics.ts';
import { METRICS } from '../../../sidecar/call/metrics.ts';
import { readSample } from './sample.ts';

type ByName<T> = Readonly<Record<string, T>>;
/** The choices of each field of a schema, by its path. A field that is not an enum has none, and `*` allows any value. */
type Paths = ByName<readonly unknown[]>;
type Flag = { readonly short?: string; readonly variable?: string; readonly default?: string };
type Schema = {
  readonly properties?: ByName<Schema>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly 'x-kubernetes-preserve-unknown-fields'?: boolean;
  readonly enum?: readonly unknown[];
};
type Surface = {
  readonly commands: ByName<ByName<{ readonly subcommands: string[]; readonly flags: ByName<Flag> }>>;
  readonly names: ByName<readonly string[]>;
  readonly actions: readonly string[];
  readonly attributes: ByName<string>;
  readonly policySchema: ByName<Paths>;
  readonly crds: ByName<{ readonly version: string; readonly paths: Paths }>;
  readonly chart: { readonly paths: Paths; readonly gatewayPaths: Paths } & ByName<object>;
  readonly alerts: readonly string[];
  readonly podKeys: readonly (readonly string[])[];
  readonly metrics: ByName<{ readonly type: string; readonly labels: readonly string[] }>;
  readonly proto: ByName<string>;
};

const ROOT = join(import.meta.dirname, '../../..');
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

const SURFACE = JSON.parse(readSample('surface.json')) as Surface;
const PROGRAMS: ByName<readonly Command[]> = {
  flyball: await loadCommands(undefined),
  'kubectl-flyball': KUBECTL_FLYBALL.commands,
};

const UPGRADE_STEPS =
  /^### Upgrade steps$(.*?)^### /ms.exec(read('CHANGELOG.md').split('\n## 0.7.0')[0] ?? '')?.[1] ?? '';

/** The released names that are not current, and whose last word no upgrade step mentions. */
const findMissing = (released: readonly string[], current: readonly string[]): string[] =>
  released.filter(
    (name) => !current.includes(name) && !UPGRADE_STEPS.includes(`\`${name.split(' ').at(-1)}\``),
  );

/** Returns the paths and choices that a schema lacks. A field that is no longer an enum lacks no choice. */
function findMissingPaths(released: Paths, root: Schema | undefined): string[] {
  return Object.entries(released).flatMap(([path, choices]) => {
    const node = (path.match(/\[\]|[^.[]+/g) ?? []).reduce(
      (parent, step) => (step === '[]' ? parent?.items : parent?.properties?.[step]),
      root,
    );
    if (node === undefined) return path;
    return choices
      .filter((choice) =>
        choice === '*'
          ? !node['x-kubernetes-preserve-unknown-fields']
          : node.enum?.includes(choice) === false,
      )
      .map((choice) => `${path}: ${choice}`);
  });
}

/** Describes a flag as one line for each of its names, and one for its default. */
const describeFlag = (command: string, flag: string, facts: readonly (string | undefined)[]): string[] => [
  `${command} ${flag}`,
  ...facts.flatMap((fact) => (fact === undefined ? [] : `${command} ${flag} ${fact}`)),
];

/** Describes each chart value as its content, followed by its path. */
function describeValues(value: unknown, path = ''): string[] {
  if (value === null || typeof value !== 'object' || Array.isArray(value))
    return [`${JSON.stringify(value)} ${path.slice(1)}`];
  return Object.entries(value).flatMap(([key, inner]) => describeValues(inner, `${path}.${key}`));
}

it.each(Object.entries(PROGRAMS))(
  '%s keeps its commands and flags, with their variables and defaults',
  (program, commands) => {
    const released = Object.entries(SURFACE.commands[program] ?? expect.unreachable()).flatMap(
      ([name, { subcommands, flags }]) => [
        name,
        ...subcommands.map((verb) => `${name} ${verb}`),
        ...Object.entries(flags).flatMap(([flag, row]) =>
          describeFlag(name, flag, [row.short, row.variable, row.default]),
        ),
      ],
    );
    const current = [
      ...toCommandWords(commands).flatMap(({ name, verbs }) => [
        name,
        ...verbs.map((verb) => `${name} ${verb}`),
      ]),
      ...commands.flatMap(({ name, table }) =>
        Object.values(table).flatMap((row) =>
          describeFlag(name, row.flag ?? '', [row.short, row.env, row.default]),
        ),
      ),
    ];
    expect(findMissing(released, current)).toEqual([]);
  },
);

// Other tests compare the reference with the code.
it.each(Object.entries(SURFACE.names))('the reference still has the %s', (_, names) => {
  const reference = globSync('docs/{reference,help}/*.md', { cwd: ROOT }).map(read).join('\n');
  expect(
    findMissing(
      names,
      [/\w+/g, /\w+(?:[.-]\w+)+/g].flatMap((word) => reference.match(word) ?? []),
    ),
  ).toEqual([]);
});

it('policies keep their actions and attributes', () => {
  expect(findMissing(SURFACE.actions, ACTIONS)).toEqual([]);
  const attributes = Object.keys(ATTRIBUTES).map((name) => `call.${name}`);
  expect(findMissing(Object.keys(SURFACE.attributes), attributes)).toEqual([]);
});

it('the chart keeps its values and their defaults', () => {
  const { paths, gatewayPaths, defaults, gatewayDefaults, highAvailability } = SURFACE.chart;
  const schema = JSON.parse(read('helm/flyball/values.schema.json')) as Schema;
  expect(findMissingPaths(paths, schema)).toEqual([]);
  expect(findMissingPaths(gatewayPaths, schema.properties?.gateways?.additionalProperties as Schema)).toEqual(
    [],
  );
  const [values, gateway, production] = ['values', 'gateway-values', 'values-ha'].map((name) =>
    parse(read(`helm/flyball/${name}.yaml`)),
  );
  expect(findMissing(describeValues(defaults), describeValues(values))).toEqual([]);
  expect(gateway).toMatchObject(gatewayDefaults ?? expect.unreachable());
  // A production value may have become the default.
  expect([...describeValues(values), ...describeValues(production)]).toEqual(
    expect.arrayContaining(describeValues(highAvailability)),
  );
});

it.each(['RateLimitPolicy', 'ClusterRateLimitPolicy'] as const)(
  'the schema of a %s keeps its fields',
  (kind) => {
    expect(findMissingPaths(SURFACE.policySchema[kind] ?? expect.unreachable(), schemaOf(kind))).toEqual([]);
  },
);

it.each(Object.entries(SURFACE.crds))(
  'the CRD of %s keeps its version and fields',
  (kind, { version, paths }) => {
    const specs = globSync('crds/*.yaml', { cwd: ROOT }).map((file) => parse(read(file)).spec);
    const { versions } = specs.find(({ names }) => names.kind === kind);
    const { served, schema } = versions.find(({ name }: { name: string }) => name === version);
    expect([served, findMissingPaths(paths, schema.openAPIV3Schema)]).toEqual([true, []]);
  },
);

it('the metrics keep their types and labels', () => {
  const definitions = [METRICS, OPERATOR_METRICS, CONTROL_METRICS, USAGE_METRICS].flatMap(
    Object.values<MetricDefinition>,
  );
  const current = definitions.map(({ name, type, labels }) => [
    name,
    { type, labels: Object.keys(labels).sort() },
  ]);
  expect(Object.fromEntries(current)).toMatchObject(SURFACE.metrics);
});

it('the alerts, and the labels and annotations of pods, keep their names', () => {
  expect(
    findMissing(SURFACE.alerts, read('helm/flyball/alerts.yaml').match(/(?<=alert: )\w+/g) ?? []),
  ).toEqual([]);
  const keys = Object.values(POD_KEYS).map(({ key, kind }) => [key, kind]);
  expect(keys).toEqual(expect.arrayContaining([...SURFACE.podKeys]));
});

it('the protobuf methods, fields and values keep their types and numbers', async () => {
  const modules = await Promise.all(globSync(join(ROOT, 'proto/gen/**/*_pb.ts')).map((file) => import(file)));
  const types = [
    ...createRegistry(...modules.flatMap(Object.values).filter((each) => each?.kind === 'file')),
  ];
  const nameOf = ({ name, typeName }: DescMessage | DescEnum) =>
    typeName.startsWith('google.protobuf.') ? typeName : name;
  const typeOf = (field: DescField): string => {
    const name =
      field.scalar === undefined
        ? nameOf(field.message ?? field.enum)
        : ScalarType[field.scalar].toLowerCase();
    if (field.fieldKind === 'map') return `map<${ScalarType[field.mapKey].toLowerCase()}, ${name}>`;
    if (field.proto.proto3Optional) return `optional ${name}`;
    return field.fieldKind === 'list' ? `repeated ${name}` : name;
  };
  const current = types.flatMap((type) => {
    if (type.kind === 'message')
      return type.fields.map((field) => `${type.typeName}.${field.name}: ${typeOf(field)} = ${field.number}`);
    if (type.kind === 'enum')
      return type.values.map(({ name, number }) => `${type.typeName}.${name}: value = ${number}`);
    return (type.kind === 'service' ? type.methods : []).map(({ name, input, output, proto }) => {
      const [from, to] = [proto.clientStreaming, proto.serverStreaming].map((isStream) =>
        isStream ? 'stream ' : '',
      );
      return `${type.typeName}/${name}: ${from}${input.name} -> ${to}${output.name}`;
    });
  });
  const released = Object.entries(SURFACE.proto).map((entry) => entry.join(': '));
  expect(released.filter((line) => !current.includes(line))).toEqual([]);
});
