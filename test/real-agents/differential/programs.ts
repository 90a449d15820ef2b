// The programs of the differential test: every agent of `make clients`, and the toolchains that agents start.

import { join } from 'node:path';
import {
  CAPTURED_PACKAGES,
  type ComparedProgram,
  FOLDER,
  PACKAGES,
  readNpmVersions,
  TOOL_PACKAGES,
} from '../packages.ts';
import { CALL_IN_JAVASCRIPT, QUICK_TOOLCHAINS } from './toolchains.ts';

/** The packages that no capture trial runs, without duplicates. */
const LIBRARIES = [
  ...PACKAGES,
  ...TOOL_PACKAGES.filter(({ name }) => name === 'LangGraph (Anthropic)'),
].filter(({ name }) => !CAPTURED_PACKAGES.some((captured) => captured.name.startsWith(name)));

const NEXT: ComparedProgram = {
  name: 'Next.js build',
  version: readNpmVersions().next ?? '',
  command: [
    'sh',
    '-c',
    `ln -s ${join(FOLDER, 'node_modules')} . && next build --webpack >/dev/null && grep -o 'flow gate speed' .next/server/pages/index.html && rm -r .next; rm node_modules`,
  ],
  // The page is rendered in a worker, which must load the project's preload too.
  env: { NODE_OPTIONS: '--import ./monitor.mjs', NEXT_TELEMETRY_DISABLED: '1' },
  files: {
    'package.json': '{}',
    'monitor.mjs': 'globalThis.isMonitored = true;',
    'pages/index.js': `export default function Page({ text }) { return text; }
export async function getStaticProps() { return { props: { text: globalThis.isMonitored ? await ${CALL_IN_JAVASCRIPT} : '' } }; }`,
  },
};

export const COMPARED_PROGRAMS: readonly ComparedProgram[] = [
  ...CAPTURED_PACKAGES,
  ...LIBRARIES,
  ...QUICK_TOOLCHAINS,
  NEXT,
];
