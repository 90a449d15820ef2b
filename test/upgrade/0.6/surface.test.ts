// No name that version 0.6 offered is gone. `surface.json` has all its commands, flags and chart values, and the other
// names that were new in it.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type DescField, type DescFile, ScalarType } from '@bufbuild/protobuf';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import type { Command } from '../../../cli/command/command.ts';
import { loadCommands } from '../../../cli/commands.ts';
import { toCommandWords } from '../../../cli/completion/command-words.ts';
import { KUBECTL_FLYBALL } from '../../../cli/kube/commands.ts';
import { schemaOf } from '../../../core/policy/json-schema.ts';
import type { MetricDefinition } from '../../../lib/runtime/metric-definition.ts';
import { POD_KEYS } from '../../../operator/inject/pod-keys.ts';
import { CONTROL_METRICS, USAGE_METRICS } from '../../../operator/metrics.ts';
import { file_flyball_v1_control_service } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { file_flyball_v1_limits_service } from '../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { METRICS } from '../../../sidecar/call/metrics.ts';
import { readSample } from './sample.ts';

type ByName<T> = Readonly<Record<string, T>>;
/** The choices of each field of a schema, by its path. A field that is not an enum has none. */
type Paths = ByName<readonly unknown[]>;
type Flag = { readonly short?: string; readonly variable?: string; readonly default?: string };
type Schema = {
  readonly properties?: ByName<Schema>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
  readonly enum?: readonly unknown[];
};
type Surface = {
  readonly commands: ByName<ByName<{ readonly subcommands: string[]; readonly flags: ByName<Flag> }>>;
  readonly variables: readonly string[];
  readonly policySchema: ByName<Paths>;
  readonly crds: ByName<{ readonly version: string; readonly paths: Paths }>;
  readonly chart: { readonly paths: Paths; readonly gatewayPaths: Paths } & ByName<object>;
  readonly alerts: readonly string[];
  readonly podKeys: readonly object[];
  readonly metrics: ByName<ByName<{ readonly type: string; readonly labels: readonly string[] }>>;
  readonly proto: ByName<string>;
};

const ROOT = join(import.meta.dirname, '../../..');
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

const SURFACE = JSON.parse(readSample('surface.json')) as Surface;
const PROGRAMS: ByName<readonly Command[]> = {
  flyball: await loadCommands(undefined),
  'kubectl-flyball': KUBECTL_FLYBALL.commands,
};

const findMissing = (released: readonly string[], current: readonly string[]): string[] =>
  released.filter((name) => !current.includes(name));

/** Returns the paths and choices that a schema lacks. A field that is no longer an enum lacks no choice. */
function findMissingPaths(released: Paths, root: Schema | undefined): string[] {
  return Object.entries(released).flatMap(([path, choices]) => {
    const node = (path.match(/\[\]|[^.[]+/g) ?? []).reduce(
      (parent, step) => (step === '[]' ? parent?.items : parent?.properties?.[step]),
      root,
    );
    if (node === undefined) return path;
    return choices
      .filter((choice) => node.enum?.includes(choice) === false)
      .map((choice) => `${path}: ${choice}`);
  });
}

/** Describes a flag as one line for each of its names, and one for its default. */
const describeFlag = (command: string, flag: string, facts: readonly (string | undefined)[]): string[] => [
  `${command} ${flag}`,
  ...facts.flatMap((fact) => (fact === undefined ? [] : `${command} ${flag} ${fact}`)),
];

it.each(
  Object.entries(PROGRAMS),
)('%s keeps its commands and flags, with their variables and defaults', (program, commands) => {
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
        describeFlag(name, row.flag ?? '', [row.short, row.env, row.formerEnv, row.default]),
      ),
    ),
  ];
  expect(findMissing(released, current)).toEqual([]);
});

it('the environment variables are still read', () => {
  const rows = Object.values(PROGRAMS)
    .flat()
    .flatMap(({ table }) => Object.values(table));
  expect(
    findMissing(
      SURFACE.variables,
      rows.flatMap(({ env = '', formerEnv = '' }) => [env, formerEnv]),
    ),
  ).toEqual([]);
});

it('the chart keeps its values and their defaults', () => {
  const { paths, gatewayPaths, defaults, gatewayDefaults, highAvailability } = SURFACE.chart;
  const schema = JSON.parse(read('helm/flyball/values.schema.json')) as Schema;
  expect(findMissingPaths(paths, schema)).toEqual([]);
  expect(findMissingPaths(gatewayPaths, schema.properties?.gateways?.additionalProperties as Schema)).toEqual(
    [],
  );
  const files = ['values', 'gateway-values', 'values-ha'].map((name) =>
    parse(read(`helm/flyball/${name}.yaml`)),
  );
  expect(files).toMatchObject([defaults, gatewayDefaults, highAvailability]);
});

it.each([
  'RateLimitPolicy',
  'ClusterRateLimitPolicy',
] as const)('the schema of a %s keeps its fields', (kind) => {
  expect(findMissingPaths(SURFACE.policySchema[kind] ?? expect.unreachable(), schemaOf(kind))).toEqual([]);
});

it.each(Object.entries(SURFACE.crds))('the CRD of %s keeps its version and fields', (kind, {
  version,
  paths,
}) => {
  const specs = globSync('crds/*.yaml', { cwd: ROOT }).map((file) => parse(read(file)).spec);
  const { versions } = specs.find(({ names }) => names.kind === kind);
  const { served, schema } = versions.find(({ name }: { name: string }) => name === version);
  expect([served, findMissingPaths(paths, schema.openAPIV3Schema)]).toEqual([true, []]);
});

it('the metrics keep their types and labels', () => {
  const definitions = [METRICS, CONTROL_METRICS, USAGE_METRICS].flatMap(Object.values<MetricDefinition>);
  const current = definitions.map(({ name, type, labels }) => [
    name,
    { type, labels: Object.keys(labels).sort() },
  ]);
  expect(Object.fromEntries(current)).toMatchObject(Object.assign({}, ...Object.values(SURFACE.metrics)));
});

it('the alerts, and the labels and annotations of pods, keep their names', () => {
  expect(
    findMissing(SURFACE.alerts, read('helm/flyball/alerts.yaml').match(/(?<=alert: )\w+/g) ?? []),
  ).toEqual([]);
  const keys = Object.values(POD_KEYS).map(({ key, kind }) => ({ key, kind }));
  expect(keys).toEqual(expect.arrayContaining([...SURFACE.podKeys]));
});

it('the protobuf methods and fields keep their types and numbers', () => {
  const withImports = (file: DescFile): DescFile[] => [file, ...file.dependencies.flatMap(withImports)];
  const files = [file_flyball_v1_control_service, file_flyball_v1_limits_service].flatMap(withImports);
  const typeOf = ({ fieldKind, message, scalar }: DescField): string =>
    `${fieldKind === 'list' ? 'repeated ' : ''}${scalar === undefined ? message?.name : ScalarType[scalar].toLowerCase()}`;
  const current = files.flatMap(({ services, messages }) => [
    ...services.flatMap(({ typeName, methods }) =>
      methods.map(({ name, input, output }) => [`${typeName}/${name}`, `${input.name} -> ${output.name}`]),
    ),
    ...messages.flatMap(({ typeName, fields }) =>
      fields.map((field) => [`${typeName}.${field.name}`, `${typeOf(field)} = ${field.number}`]),
    ),
  ]);
  expect(Object.fromEntries(current)).toMatchObject(SURFACE.proto);
});
