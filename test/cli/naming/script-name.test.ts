import { expect, it } from 'vitest';
import { findNameSource } from '../../../cli/naming/script-name.ts';

it.each([
  ...['python a.py', '/venv/bin/python3.12 -u -W ignore -X dev src/a.py -c b.py', 'python -Wignore -- a.py'],
  ...['python -m a', 'python -uma', 'python -um a.__main__', 'python a/__main__.py', 'python a/'],
  ...['node a.js -e', 'node -r dotenv/config --import tsx --env-file .env --max-old-space-size=9 a.ts'],
  ...[
    'tsx watch --tsconfig t.json a.ts',
    'npx -y tsx@4 a.ts',
    'npx -p b @scope/a@latest',
    'pnpm exec tsx a.ts',
  ],
  ...[
    'uv run a.py',
    'uv --quiet run --with b -p 3.12 python -u a.py',
    'uv run -m a',
    'uv run --no-sync a',
    'uvx a==1',
  ],
  ...[
    'uv tool run --from b a',
    'poetry run python -m a',
    'conda run -n b python a.py',
    'env -u B C=d python a.py',
  ],
  ...[
    'deno run -A -c deno.json a.ts',
    'deno --allow-net a.ts',
    'deno run npm:a@1',
    'bun a.ts',
    'bun --hot run a.ts',
  ],
  ...['sh a.sh', 'bash -euo pipefail ./a.sh', 'ruby -I lib a.rb', 'npm exec -- a'],
  ...['sh -c a', 'bash -lc a', 'bash -ce a', 'npx -c a'],
])('%s runs the script "a"', (line) => {
  expect(findNameSource(line.split(' ')).name).toBe('a');
});

it.each([
  ...['claude a.py', 'python', 'python -c a', 'python -uc a', 'python - a', 'python -m', 'python /dev/fd/63'],
  ...[
    'node -e a',
    'node --input-type=module -e a',
    'node --eval=a b',
    'node -pe a',
    'deno eval a',
    'bun -e a',
  ],
  ...['npm start', 'npm run a', 'uv sync', 'sh -s a'],
])('%s runs no script, and is named after its program', (line) => {
  expect(findNameSource(line.split(' ')).name).toBe(line.split(' ')[0]);
});
