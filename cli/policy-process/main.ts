// A process that parses policy files and ends: a ParseWish on its standard input, their PolicyLoad on its output.

import { readFileSync, writeFileSync } from 'node:fs';
import { serialize } from 'node:v8';
import { parsePolicyFiles } from '../policy/policy-yaml.ts';
import type { ParseWish } from './own-process.ts';

const { files, age } = JSON.parse(readFileSync(0, 'utf8')) as ParseWish;
// JSON has no infinite numbers.
writeFileSync(1, serialize(parsePolicyFiles(files, age)));
