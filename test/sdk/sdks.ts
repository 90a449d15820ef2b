// The SDKs in the matrix, at pinned versions and with default settings. They include three release lines of openai-node
// that handle retry delays differently: versions up to 6.25 honour only delays below 60 s, 6.26 to 7.4 honour all, and
// 7.5 and later honour those up to 60 s.

import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

export type SdkName =
  | 'openai-node'
  | 'openai-node-6'
  | 'openai-node-6.25'
  | 'anthropic-node'
  | 'openai-python'
  | 'anthropic-python'
  | 'vercel-openai'
  | 'vercel-openai-chat'
  | 'vercel-anthropic'
  | 'google-node'
  | 'google-python';

/** The wire protocol that an SDK speaks. */
export type Dialect = 'openai' | 'anthropic' | 'gemini';

/**
 * The retry rules of an SDK: those that OpenAI and Anthropic share, those of Vercel's `ai`, or Google's, which never
 * retry.
 */
export type Family = 'official' | 'vercel' | 'google';

export type Sdk = {
  readonly name: SdkName;
  readonly family: Family;
  readonly dialect: Dialect;
  /** The display name. */
  readonly title: string;
  /** The pinned version, as the driver reports it. */
  readonly version: string;
  /** The driver as a command line. */
  readonly command: readonly [program: string, ...parameters: string[]];
};

type Row = Pick<Sdk, 'name' | 'family' | 'dialect'> & {
  /** Each installed package and its display name. */
  readonly packages: readonly (readonly [name: string, title: string])[];
  /** Extra text for the title. */
  readonly note?: string;
  /** A file in drivers/, and its parameters. */
  readonly driver: readonly [file: string, ...parameters: string[]];
};

const VERCEL_OPENAI: Row['packages'] = [
  ['ai', 'ai'],
  ['@ai-sdk/openai', '@ai-sdk/openai'],
];
const VERCEL_ANTHROPIC: Row['packages'] = [
  ['ai', 'ai'],
  ['@ai-sdk/anthropic', '@ai-sdk/anthropic'],
];

const NODE_ROWS: readonly Row[] = [
  {
    name: 'openai-node',
    family: 'official',
    dialect: 'openai',
    packages: [['openai', 'openai-node']],
    driver: ['openai-node.ts', 'openai'],
  },
  {
    name: 'openai-node-6',
    family: 'official',
    dialect: 'openai',
    packages: [['openai-6', 'openai-node']],
    driver: ['openai-node.ts', 'openai-6'],
  },
  {
    name: 'openai-node-6.25',
    family: 'official',
    dialect: 'openai',
    packages: [['openai-6.25', 'openai-node']],
    driver: ['openai-node.ts', 'openai-6.25'],
  },
  {
    name: 'anthropic-node',
    family: 'official',
    dialect: 'anthropic',
    packages: [['@anthropic-ai/sdk', 'anthropic-node']],
    driver: ['anthropic-node.ts'],
  },
  {
    name: 'vercel-openai',
    family: 'vercel',
    dialect: 'openai',
    packages: VERCEL_OPENAI,
    note: ', responses',
    driver: ['vercel.ts', 'openai'],
  },
  {
    name: 'vercel-openai-chat',
    family: 'vercel',
    dialect: 'openai',
    packages: VERCEL_OPENAI,
    note: ', `.chat()`',
    driver: ['vercel.ts', 'openai-chat'],
  },
  {
    name: 'vercel-anthropic',
    family: 'vercel',
    dialect: 'anthropic',
    packages: VERCEL_ANTHROPIC,
    driver: ['vercel.ts', 'anthropic'],
  },
  {
    name: 'google-node',
    family: 'google',
    dialect: 'gemini',
    packages: [['@google/genai', '@google/genai']],
    driver: ['google-node.ts'],
  },
];

const PYTHON_ROWS: readonly Row[] = [
  {
    name: 'openai-python',
    family: 'official',
    dialect: 'openai',
    packages: [['openai', 'openai-python']],
    driver: ['openai-python.py'],
  },
  {
    name: 'anthropic-python',
    family: 'official',
    dialect: 'anthropic',
    packages: [['anthropic', 'anthropic-python']],
    driver: ['anthropic-python.py'],
  },
  {
    name: 'google-python',
    family: 'google',
    dialect: 'gemini',
    packages: [['google-genai', 'google-genai']],
    driver: ['google-python.py'],
  },
];

const ROOT = new URL('../../', import.meta.url);
const PYTHON = fileURLToPath(new URL('.venv/bin/python', ROOT));

/**
 * Returns all SDKs, with versions from package.json and requirements.txt.
 *
 * @throws Error if the Python SDKs are not installed, because a matrix without them would be incomplete
 */
export function readSdks(): readonly Sdk[] {
  if (!existsSync(new URL('.venv/.installed', ROOT)) || !existsSync(PYTHON)) {
    throw new Error('the Python SDKs are not installed: run `make test-system`, which puts them into .venv');
  }
  const ofNode = readNodeVersions();
  const ofPython = readPythonVersions();
  return [
    ...NODE_ROWS.map((row) => toSdk(row, ofNode, [process.execPath])),
    ...PYTHON_ROWS.map((row) => toSdk(row, ofPython, [PYTHON, '-B'])),
  ];
}

/** The SDKs that retry denied calls. */
export function readRepeatingSdks(): readonly Sdk[] {
  return readSdks().filter(({ family }) => family !== 'google');
}

function toSdk(row: Row, versions: ReadonlyMap<string, string>, interpreter: Sdk['command']): Sdk {
  const { name, family, dialect, packages, note = '' } = row;
  const [file, ...parameters] = row.driver;
  const titles = packages.map(([installed, title]) => `${title} ${versions.get(installed)}`);
  return {
    name,
    family,
    dialect,
    title: `${titles.join(' with ')}${note}`,
    version: packages.map(([installed]) => versions.get(installed)).join(' with '),
    command: [...interpreter, fileURLToPath(new URL(`drivers/${file}`, import.meta.url)), ...parameters],
  };
}

function readNodeVersions(): ReadonlyMap<string, string> {
  const manifest: { readonly devDependencies: Readonly<Record<string, string>> } = JSON.parse(
    readText('package.json'),
  );
  // An alias is written as `npm:openai@6.49.0`.
  return new Map(
    Object.entries(manifest.devDependencies).map(([name, version]) => [
      name,
      version.replace(/^npm:.*@/, ''),
    ]),
  );
}

function readPythonVersions(): ReadonlyMap<string, string> {
  return new Map(
    readText('test/sdk/requirements.txt')
      .split('\n')
      .map((line) => line.split('==', 2) as [name: string, version: string]), // The file contains `name==version` lines.
  );
}

function readText(path: string): string {
  return readFileSync(new URL(path, ROOT), 'utf8');
}
