// The commands that `flyball` and `kubectl flyball` both have, in the order of the help. `budget` is one too, but is
// listed by each program: `flyball` has other commands between these and it.

import { approvals, approve, deny } from './approvals/commands.ts';
import { resume, stop, stops } from './stops/commands.ts';

export const ADMIN_COMMANDS = [stop, resume, stops, approvals, approve, deny];
