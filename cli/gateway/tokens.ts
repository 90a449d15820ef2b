// `flyball tokens`: lists a gateway's tokens, with their last use and spend.

import { toUsd } from '../../core/call/usd.ts';
import { DAY_MS } from '../../core/common/time-units.ts';
import { toTimestamp } from '../../core/common/timestamp.ts';
import { KeyIndex } from '../../core/gateway/key-index.ts';
import type { TokenRecord } from '../../core/gateway/key-record.ts';
import { valueIn } from '../../core/history/custom-columns.ts';
import { sumAmounts, type UsageAmounts } from '../../core/history/hour-sum.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import { boolean } from '../../lib/runtime/setting-parsers.ts';
import { TOKEN_ID_PART } from '../../sidecar/identity/key-reader.ts';
import { EXIT } from '../command/command.ts';
import { outStyle } from '../command/output-style.ts';
import { adminCommand } from '../command/target.ts';
import { toLocalTime } from '../terminal/local-time.ts';
import { tableLines } from '../terminal/table.ts';
import {
  CLUSTER_PLACE_FLAGS,
  gatewayNamespace,
  type KeyAdmin,
  machineKeys,
  PLACE_FLAGS,
  stateOf,
} from './key-admin.ts';

const JSON_FLAG = {
  json: { flag: '--json', parser: boolean(), default: 'false', doc: 'Print one line of JSON per token.' },
} as const;

const DESCRIPTION =
  'Lists an expired token for as long as it was valid, up to 30 days. A token that was signed elsewhere is listed once it has been used.\n' +
  "Last use and spend come from the usage history. The cap is the user's, is shared by all of their tokens, and excludes top-ups.";

const SHAPE = {
  head: [
    'id',
    'user',
    'status',
    'agent',
    'claims',
    'issuer',
    'expires',
    'last use',
    'spend',
    'cap before top-ups',
  ],
  words: 8,
};

type Listed = TokenRecord & {
  readonly status: 'active' | 'expired' | 'revoked';
  readonly capMicros: number | undefined;
  /** Undefined if the usage history could not be read. */
  readonly usage: UsageAmounts | undefined;
};

export const tokens = adminCommand({
  name: 'tokens',
  summary: "list a gateway's tokens, with last use and spend",
  group: 'share',
  flyball: {
    usage: ['tokens [--json] [--state DIR | --control URL]'],
    description: DESCRIPTION,
    examples: [['flyball tokens', "the tokens of this user's gateways on this machine"]],
    table: { ...JSON_FLAG, ...PLACE_FLAGS },
  },
  kubectl: {
    usage: ['tokens [-n NAMESPACE] [--json]'],
    description: DESCRIPTION,
    examples: [['kubectl flyball tokens -n agents', "the tokens of that namespace's gateway"]],
    table: { ...CLUSTER_PLACE_FLAGS, ...JSON_FLAG },
  },
  positionals: { max: 0, hint: (_, { program }) => `To issue a token: ${program} token USER` },
  run: async ({ settings, terminal }, at) => {
    const namespace = await gatewayNamespace(settings.namespace, at);
    const run = async (admin: KeyAdmin): Promise<number> => {
      const index = new KeyIndex(namespace, await admin.keyRecords({ namespace }));
      const usage = await readUsage(admin, namespace).catch((error: unknown) => {
        terminal.err(`warning: failed to read last use and spend: ${toProblem(error).message}\n`);
        return undefined;
      });
      const listed = toListed(index, usage, Date.now());
      const lines = settings.json
        ? listed.map(toJson)
        : tableLines(SHAPE, listed.map(toRow), outStyle(terminal));
      if (listed.length > 0) terminal.out(`${lines.join('\n')}\n`);
      else
        terminal.err(`no tokens found${at.kind === 'machine' ? '' : ` in the namespace "${namespace}"`}\n`);
      return EXIT.ok;
    };
    return at.withAdmin(() => machineKeys(terminal, stateOf(settings), 'all'), run, namespace);
  },
});

/** The rows of the usage history, by token id. */
type UsageByToken = ReadonlyMap<string, readonly UsageAmounts[]>;

async function readUsage(admin: KeyAdmin, namespace: string): Promise<UsageByToken> {
  const span = { fromMs: 0, toMs: Date.now() + DAY_MS };
  const rows = await admin.usage({ ...span, by: ['claims'], where: { namespace: [namespace] } });
  return Map.groupBy(rows, ({ claims = '' }) => valueIn(claims, TOKEN_ID_PART));
}

function toListed(index: KeyIndex, usage: UsageByToken | undefined, wallMs: number): Listed[] {
  const statusOf = (token: TokenRecord): Listed['status'] => {
    if (index.isRevoked(token)) return 'revoked';
    return token.expiresMs > wallMs ? 'active' : 'expired';
  };
  index.prune(wallMs);
  return index.records
    .filter((record) => record.kind === 'token')
    .sort((a, b) => a.user.localeCompare(b.user) || (a.issuedMs ?? 0) - (b.issuedMs ?? 0))
    .map((token) => ({
      ...token,
      status: statusOf(token),
      capMicros: index.capOf(token.user)?.micros,
      usage: usage && sumAmounts(usage.get(token.id) ?? []),
    }));
}

function toRow({ id, user, status, agent, claims, issuer, expiresMs, usage, capMicros }: Listed): string[] {
  const pairs = Object.entries(claims).map(([name, value]) => `${name}=${value}`);
  const lastUse = usage && (usage.lastMs === 0 ? 'never' : toLocalTime(usage.lastMs));
  const dollars = [usage?.spendMicros, capMicros].map((micros) =>
    micros === undefined ? '' : `$${toUsd(micros)}`,
  );
  const expires = toTimestamp(expiresMs).slice(0, 10);
  return [id, user, status, agent, pairs.join(), issuer, expires, lastUse, ...dollars].map(
    (cell) => cell || '-',
  );
}

function toJson({
  id,
  user,
  status,
  agent,
  claims,
  issuer,
  issuedMs,
  expiresMs,
  usage,
  capMicros,
}: Listed): string {
  const timeOf = (wallMs: number | undefined): string | null => (wallMs ? toTimestamp(wallMs) : null);
  return JSON.stringify({
    id,
    user,
    status,
    agent: agent ?? null,
    claims,
    issuer: issuer ?? null,
    issued: timeOf(issuedMs),
    expires: timeOf(expiresMs),
    lastUse: timeOf(usage?.lastMs),
    spendUsd: usage === undefined ? null : toUsd(usage.spendMicros),
    capUsd: capMicros === undefined ? null : toUsd(capMicros),
  });
}
