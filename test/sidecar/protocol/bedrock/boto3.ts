// Runs boto3-agent.py.

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { awsEnvironment } from './governed-bedrock.ts';

const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url));

export const BOTO3_AGENT = [pathOf('../../../../.venv/bin/python'), '-B', pathOf('boto3-agent.py')] as const;

/** The outcome of one call. */
export type Outcome = { readonly error?: string; readonly text: string; readonly attempts: number };

/** Runs calls concurrently with boto3. Each call is written as `ACTION:MODEL`. */
export async function askBoto3(endpoint: string, calls: readonly string[]): Promise<Outcome[]> {
  const [python, ...words] = BOTO3_AGENT;
  const env = { ...awsEnvironment(), AWS_ENDPOINT_URL_BEDROCK_RUNTIME: endpoint };
  return JSON.parse((await promisify(execFile)(python, [...words, ...calls], { env })).stdout);
}
