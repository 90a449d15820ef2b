// The commands that `flyball` and `kubectl flyball` share, in the order in which the help lists them. `budget` is
// shared too, but each program lists it separately because `flyball` places other commands before it.

import { approvals, approve, deny } from './approvals/commands.ts';
import { resume, stop, stops } from './stops/commands.ts';

export const ADMIN_COMMANDS = [stop, resume, stops, approvals, approve, deny];
