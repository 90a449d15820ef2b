// Finds the tools that an agent announces to its model in prose, instead of in the request's list of tools. A
// conversation can quote such text, so the result is only for diagnostics, and never for a decision.

type Announcement = {
  /** The text before the names. */
  readonly marker: string;
  /** How much of the source after the marker is read. */
  readonly maxBytes: number;
  /** Extracts the names from the JSON source that follows the marker. */
  namesIn(source: string): readonly string[];
};

/** Bounds the work for one request. */
const MAX_MARKERS = 128;

const ANNOUNCEMENTS: readonly Announcement[] = [
  // Claude Code lists its deferred tools, one on each line, after the line with the marker.
  {
    marker: 'deferred tools are now available',
    maxBytes: 65_536,
    namesIn: (source) => /^.*?:\\n((?:[\w.-]+(?:\\n|(?=")))*)/.exec(source)?.[1]?.split('\\n') ?? [],
  },
  // Codex declares each tool that a program can call in the description of `exec`.
  {
    marker: 'declare const tools: { ',
    maxBytes: 256,
    namesIn: (source) => /^\w+(?=\()/.exec(source) ?? [],
  },
];

/** Returns the names of the announced tools in a request body. They may repeat. */
export function findAnnouncedTools(body: Buffer): string[] {
  const names: string[] = [];
  for (const { marker, maxBytes, namesIn } of ANNOUNCEMENTS) {
    let at = body.indexOf(marker);
    for (let count = 0; at >= 0 && count < MAX_MARKERS; count++) {
      const start = at + marker.length;
      names.push(...namesIn(body.toString('latin1', start, start + maxBytes)));
      at = body.indexOf(marker, start);
    }
  }
  return names.filter((name) => name !== '');
}
