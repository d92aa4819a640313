/** The last lines of a log, for `etcd-mesos diagnostics`. */
export interface RecentLines {
  readonly add: (line: string) => void;
  /** Oldest first. */
  list(): readonly string[];
}

/** Of a longer line, only the fact that there was one is kept. */
const LINE_LENGTH_MAX = 16 * 1024;

export function createRecentLines(linesMax: number): RecentLines {
  const lines: string[] = [];
  return {
    add: (line) => {
      if (lines.push(line.length > LINE_LENGTH_MAX ? '' : line) > linesMax) lines.shift();
    },
    list: () => lines,
  };
}
