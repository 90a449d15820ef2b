// Finds the tool calls in a response. The SDK runs a tool only for a `tool-call` part, which has the whole input. In a
// stream, `tool-input-*` parts may announce it.

import { namesOfTool } from '../../../../../core/call/tool-name.ts';
import { type JsonObject, mapOf, mapsOf, textOf, toArguments } from '../../../json/json.ts';
import {
  CallReader,
  type CallStart,
  toToolCall,
  type UnfinishedCall,
} from '../../../tool-calls/call-reader.ts';
import { namesOfProviderTool } from '../../../tool-calls/provider-calls.ts';
import type { ToolCall } from '../../../tool-calls/tool-dialect.ts';
import { runnerOfPart } from './tool-types.ts';

const TEXT_EVENT = /^(text|reasoning)-(?:start|delta|end)$/;

/** The other part types that are repeated in later prompts. */
const REPEATED: ReadonlySet<unknown> = new Set(['text', 'reasoning', 'file', 'reasoning-file', 'custom']);

/** Reads the tool calls of a response, and assembles its parts in the format of a prompt. */
export class PartReader extends CallReader {
  /** The unfinished text parts, by type and id. */
  readonly #texts = new Map<string, Record<string, unknown>>();

  read(event: JsonObject): ToolCall[] {
    const { type, content, finishReason, response } = event;
    this.id ||= textOf(type === 'response-metadata' ? event.id : mapOf(response).id);
    // Version 2 of the protocol has the reason as a string.
    const reason = mapOf(finishReason).unified ?? finishReason;
    this.canContinue ||= reason === 'tool-calls' || reason === 'stop';
    return [event, ...mapsOf(content)].flatMap((part) => this.#readPart(part));
  }

  protected toCall(call: UnfinishedCall): ToolCall {
    return toToolCall(call, call.part.toolName, call.input);
  }

  /** The `tool-call` part repeats the whole input, so only the announcements are passed on. */
  protected override startOf({ part }: UnfinishedCall): CallStart {
    return { names: namesOfTool(textOf(part.toolName)), length: 1 };
  }

  #readPart(part: JsonObject): ToolCall[] {
    const { type } = part;
    const [, textType] = TEXT_EVENT.exec(textOf(type)) ?? [];
    if (textOf(type).startsWith('tool-') && runnerOfPart(type) === undefined)
      this.providerCalls?.recordUnknown(textOf(type));
    if (type === 'tool-call') return this.#readCall(part);
    if (textType !== undefined) this.#addText(textType, part);
    else if (type === 'tool-input-start' && !part.providerExecuted)
      this.open(
        0,
        { type: 'tool-call', toolCallId: part.id, toolName: part.toolName, input: {} },
        [part],
        part.id,
      );
    else if (textOf(type).startsWith('tool-input-')) this.#announced(part.id)?.pieces.push(part);
    else if (type === 'tool-result') this.parts.push(toPromptResult(part));
    else if (REPEATED.has(type)) this.parts.push(toPromptPart(part));
    return [];
  }

  #announced(id: unknown): UnfinishedCall | undefined {
    return this.unfinished().find(({ key }) => key === id);
  }

  #readCall(event: JsonObject): ToolCall[] {
    const { toolCallId, toolName, input, providerExecuted } = event;
    const call = this.#announced(toolCallId) ?? this.open(0, {});
    call.part = { ...toPromptPart(event), input: toArguments(input) ?? {} };
    call.input = typeof input === 'string' ? input : JSON.stringify(input ?? {});
    call.pieces.push(event);
    this.parts.push(call.part);
    const closed = this.close(call);
    if (!providerExecuted) return [closed];
    this.providerCalls?.record(namesOfProviderTool(textOf(toolName)));
    return [];
  }

  #addText(type: string, event: JsonObject): void {
    const key = `${type} ${textOf(event.id)}`;
    let part = this.#texts.get(key);
    if (part === undefined) {
      part = { type, text: '' };
      this.#texts.set(key, part);
      this.parts.push(part);
    }
    part.text += textOf(event.delta);
    if (event.providerMetadata !== undefined) part.providerOptions = event.providerMetadata;
    if (event.type === `${type}-end`) this.#texts.delete(key);
  }
}

function toPromptPart({ providerMetadata, ...part }: JsonObject): JsonObject {
  return providerMetadata === undefined ? part : { ...part, providerOptions: providerMetadata };
}

function toPromptResult({ result: value, isError, ...part }: JsonObject): JsonObject {
  return { ...toPromptPart(part), output: { type: isError ? 'error-json' : 'json', value } };
}
