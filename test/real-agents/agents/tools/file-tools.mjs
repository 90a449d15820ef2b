import { readFile, rm } from 'node:fs/promises';
import { z } from 'zod';

export const schema = z.object({ path: z.string() });

export const fileTools = [
  {
    name: 'delete_file',
    description: 'Deletes a file.',
    execute: ({ path }) => rm(path).then(() => 'deleted'),
  },
  { name: 'read_file', description: 'Reads a file.', execute: ({ path }) => readFile(path, 'utf8') },
];
