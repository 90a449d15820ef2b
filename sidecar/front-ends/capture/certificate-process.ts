// A short-lived process that generates certificates. It reads the names as JSON from standard input, and writes the
// certificates to standard output.

import { readFileSync, writeFileSync } from 'node:fs';
import { createCertificates } from './certificates.ts';

const names = JSON.parse(readFileSync(0, 'utf8')) as readonly string[]; // Written by certifier.ts.
writeFileSync(1, JSON.stringify(createCertificates(names, Date.now())));
