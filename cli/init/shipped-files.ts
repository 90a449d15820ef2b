// Locates the files of the package that `flyball init` refers to. The container image has none of them.

import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const SCHEMA = new URL('../../docs/ratelimitpolicy.schema.json', import.meta.url);
const RISKY_TOOLS = new URL('../../examples/policies/risky-tools.yaml', import.meta.url);

/**
 * Returns the line that points editors to the schema, or '' if the schema is not installed. The line names a file in
 * this installation, so it works only on this machine.
 */
export function schemaLine(): string {
  return existsSync(SCHEMA) ? `# yaml-language-server: $schema=${SCHEMA.href}\n` : '';
}

/** Returns the path of the example policy for risky tools, or undefined if it is not installed. */
export function findRiskyTools(): string | undefined {
  return existsSync(RISKY_TOOLS) ? fileURLToPath(RISKY_TOOLS) : undefined;
}
