// A short-lived process that parses policy files. It reads a ParseRequest from standard input and writes its reply to
// standard output.

import { readFileSync, writeFileSync } from 'node:fs';
import { parseGroup } from '../policy/policy-yaml.ts';
import { toParseReply } from './parse-reply.ts';
import type { ParseRequest } from './process-parser.ts';

const { groups, age } = JSON.parse(readFileSync(0, 'utf8')) as ParseRequest;
writeFileSync(1, toParseReply(groups.map((files) => parseGroup(files, age))));
