// The APIs in which an agent's turn is measured.

import { CHAT } from './chat.ts';
import { MESSAGES } from './messages.ts';
import { RESPONSES } from './responses.ts';
import type { TurnApi } from './workload.ts';

export const TURN_APIS: readonly TurnApi[] = [MESSAGES, RESPONSES, CHAT];
