// Chat completions at a host that does not name models as OpenAI does.

import { changeModel } from '../../changed-endpoint.ts';
import type { Endpoint } from '../../protocol.ts';
import { chat } from './endpoint.ts';

/** See `changeModel`. */
export function hostedChat(toModel: (written: string) => string): Endpoint {
  return changeModel(chat, toModel);
}
