// `flyball relay`: the way out of a fenced namespace.

import { createClock } from '../../lib/runtime/clock.ts';
import { createOperatorLog } from '../../operator/operator-log.ts';
import { RELAY_SETTINGS } from '../../sidecar/relay/relay-settings.ts';
import { type Command, EXIT } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { untilStopped } from '../command/stop-signal.ts';

/** The `relay` command, which runs in a pod that the chart creates. */
export const relay: Command<typeof RELAY_SETTINGS> = reportingProblems({
  name: 'relay',
  summary: 'open tunnels for the sidecars of a fenced namespace (started by the Helm chart)',
  group: 'internal',
  usage: ['relay [settings]'],
  description:
    'Accepts CONNECT requests with the token of a sidecar in its namespace, and connects them to public hosts. It\n' +
    'decrypts nothing inside a tunnel, and keeps no state. See docs/kubernetes/fence.md.',
  examples: [['helm upgrade flyball helm/flyball --set fences.agents.enabled=true', 'runs this command']],
  table: RELAY_SETTINGS,
  positionals: { max: 0, hint: () => 'This command takes no arguments; see flyball relay --help' },
  run: async ({ settings }) => {
    // Loaded lazily, to save memory in other commands.
    const { startRelay } = await import('../../sidecar/relay/start-relay.ts');
    const log = createOperatorLog('relay');
    const running = await startRelay(settings, { env: process.env, clock: createClock(), log });
    const stopped = untilStopped();
    log.info('listening for sidecars', { port: running.port });
    await stopped;
    await running.close();
    return EXIT.ok;
  },
});
