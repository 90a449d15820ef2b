// A guarded response that has received its headers and records its writes.

import type { ToolCall, ToolDialect } from '../../../../sidecar/protocol/tool-calls/tool-dialect.ts';
import { GuardedResponse } from '../../../../sidecar/steps/model-tools/guarded-response.ts';
import type { ToolJudge, Withholding } from '../../../../sidecar/steps/model-tools/response-filter.ts';
import type { ResponseWriter } from '../../../../sidecar/transport/http1/request-handler.ts';

export function recordWrites() {
  const writes: Buffer[] = [];
  const nothing = (): void => undefined;
  const write = (data: Buffer): void => void writes.push(data);
  const out: ResponseWriter = {
    keepsAlive: true,
    hasBegun: true,
    isBehind: false,
    write,
    end: write,
    on: nothing,
    inform: nothing,
    begin: nothing,
    flushHead: nothing,
    destroy: nothing,
  };
  return { out, writes };
}

type DecideOne = (call: ToolCall, decided: (withholding?: Withholding) => void) => void;

export function openGuarded(
  dialect: ToolDialect,
  decideOne: DecideOne,
  isWatching = false,
  mayPass: ToolJudge['mayPass'] = () => false,
) {
  const decide: ToolJudge['decide'] = ([first, ...rest], decided) => {
    if (first === undefined) decided([]);
    else decideOne(first, (withholding) => decide(rest, (others) => decided([withholding, ...others])));
  };
  const { out, writes } = recordWrites();
  const failures: string[] = [];
  const fail = (cause: string): void => void failures.push(cause);
  const response = new GuardedResponse(
    out,
    {
      dialect,
      decide,
      fail,
      isWatching,
      mayPass,
      maxBytes: 100_000,
      fields: [],
      onResponseEnd: () => false,
    },
    { setResponseBytes: () => undefined, mayGrow: () => true },
  );
  response.begin(200, []);
  return { response, writes, failures };
}
