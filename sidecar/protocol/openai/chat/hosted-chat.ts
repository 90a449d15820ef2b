// Chat completions at a host whose model names differ from OpenAI's.

import { changeModel } from '../../changed-endpoint.ts';
import type { Endpoint } from '../../protocol.ts';
import { chat } from './endpoint.ts';

/** Returns a chat endpoint that maps model names with `toModel`. See `changeModel`. */
export function hostedChat(toModel: (written: string) => string): Endpoint {
  return changeModel(chat, toModel);
}
