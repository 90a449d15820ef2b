// Sends the requests in a JSON file, and writes the status and the body of each response to another file.

import { readFileSync, writeFileSync } from 'node:fs';

const [, , input = '', output = ''] = process.argv;
const results: string[] = [];
for (const { url, ...init } of JSON.parse(readFileSync(input, 'utf8'))) {
  const response = await fetch(url, init);
  results.push(`${response.status} ${await response.text()}`);
}
writeFileSync(output, JSON.stringify(results));
