// Gives each test file its own default state folder, because every process saves its usage and history there.

import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';

process.env.XDG_STATE_HOME = mkdtempSync(join(process.env.TEST_STATE_ROOT ?? '', 'home-'));
