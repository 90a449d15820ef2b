// Commands shared by `flyball` and `kubectl flyball`, in help order. `budget` is also shared, but each program lists it
// separately because `flyball` places other commands before it.

import { approvals, approve, deny } from './approvals/commands.ts';
import { resume, stop, stops } from './stops/commands.ts';

export const ADMIN_COMMANDS = [stop, resume, stops, approvals, approve, deny];
