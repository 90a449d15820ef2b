// A short-lived process that parses policy files. It reads a ParseRequest from standard input and writes a PolicyLoad
// to standard output.

import { readFileSync, writeFileSync } from 'node:fs';
import { serialize } from 'node:v8';
import { parsePolicyFiles } from '../policy/policy-yaml.ts';
import type { ParseRequest } from './process-parser.ts';

const { files, age } = JSON.parse(readFileSync(0, 'utf8')) as ParseRequest;
// V8 serialization is used because JSON cannot represent Infinity.
writeFileSync(1, serialize(parsePolicyFiles(files, age)));
