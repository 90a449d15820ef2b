// The features of a request body that the estimator uses. They are counts only, and contain no text.

/**
 * Features of one LLM call's input. Byte counts cover only the JSON string values that reach the model. They are
 * measured in the raw UTF-8 body, without unescaping.
 */
export type InputFeatures = {
  /** Bytes of natural-language ASCII text. */
  readonly proseBytes: number;
  /** Bytes of code or JSON-like ASCII text (tool schemas, tool results, code blocks). */
  readonly codeBytes: number;
  /**
   * The number of ASCII digits, which are also included in `proseBytes` and `codeBytes`. Defaults to 0. Digits are
   * counted separately because tokenizers split numbers, ids and hashes into many short tokens. Without this count, the
   * error on JSON is three times as large.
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
   * Bytes of instructions and tool definitions, counted only if the body has `references`. Each call in a conversation
   * repeats these bytes, because the provider does not store them. Defaults to 0.
   */
  readonly repeatedBytes?: number | undefined;
};
