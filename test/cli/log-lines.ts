// Parses the log of a process in a pod.

export type LogLine = Readonly<Record<string, unknown>> & { readonly msg: string };

/** Throws, quoting the line, if a line is not JSON or lacks its level, its message or either timestamp. */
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
