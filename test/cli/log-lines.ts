// What a process in a pod has written.

export type LogLine = Readonly<Record<string, unknown>> & { readonly msg: string };

/** Throws, with the line, where one is not JSON or lacks its level, its message or one of its two times. */
export function logLines(text: string): readonly LogLine[] {
  return text
    .trimEnd()
    .split('\n')
    .map((line) => {
      const read = (line.startsWith('{') ? JSON.parse(line) : {}) as LogLine;
      const isTimed = typeof read.time === 'number' && read.timestamp === new Date(read.time).toISOString();
      if (!isTimed || !read.level || !read.msg) throw new Error(`no line of the log: ${line}`);
      return read;
    });
}
