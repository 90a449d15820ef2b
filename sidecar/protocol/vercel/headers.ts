// The request headers in which the AI SDK names the model, and asks for a stream.

export const LANGUAGE_MODEL_HEADER = 'ai-language-model-id';
/** Names any model other than a language model. */
export const MODEL_HEADER = 'ai-model-id';
export const STREAM_HEADER = 'ai-language-model-streaming';
