// A short-lived process that makes the certificates for the names in its arguments, and writes them to standard output.

import { writeFileSync } from 'node:fs';
import { createCertificates } from './certificates.ts';

const [wallMs, ...names] = process.argv.slice(2);
writeFileSync(1, JSON.stringify(createCertificates(names, Number(wallMs))));
