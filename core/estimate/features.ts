// The features of a request body that the estimator uses. They are counts only, and contain no text.

/**
 * Features of the input of one LLM call. Bytes are those of the UTF-8 body inside string values that reach the model,
 * without JSON unescaping.
 */
export type InputFeatures = {
  /** Bytes of natural-language ASCII text. */
  readonly proseBytes: number;
  /** Bytes of code or JSON-like ASCII text (tool schemas, tool results, code blocks). */
  readonly codeBytes: number;
  /**
   * ASCII digits among `proseBytes` and `codeBytes` (counted there too). Tokenizers cut numbers, ids and hashes into
   * many short tokens: without this count the error on JSON is three times as large. Absent counts as 0.
   */
  readonly digitBytes?: number;
  /** Bytes above 0x7F. A character written as an escape (`\u4e2d`) counts as the three bytes that it represents. */
  readonly nonAsciiBytes: number;
  readonly messages: number;
  /** Images, audio and files given by reference or inline (inline data is not counted as text). */
  readonly media: number;
  /** The number of tool definitions. */
  readonly tools: number;
  /** The number of pre-tokenized token ids in the body. Defaults to 0. */
  readonly tokens?: number | undefined;
  /**
   * Parts that the body only refers to: a conversation, an earlier response, a stored prompt or item, or the results of
   * a provider's tool. The model reads them too. Their size is learned per agent and model. Absent counts as 0.
   */
  readonly references?: number | undefined;
  /**
   * Bytes of instructions and tools in a body with references. Each call of a conversation repeats them, and the
   * provider does not store them. Absent counts as 0.
   */
  readonly repeatedBytes?: number | undefined;
};
