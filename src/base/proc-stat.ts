/** Fields of `/proc/<pid>/stat`. PIDs are reused, so a process is identified by its PID plus its start time. */
export interface ProcStat {
  /** The process state, such as `R`, `S`, `D`, `T` (stopped), `Z` (zombie) or `X` (dead). */
  readonly state: string;
  readonly parentPid: number;
  readonly groupId: number;
  readonly sessionId: number;
  /** How often the process has waited for a page from the disk. */
  readonly majorFaults: number;
  /** The process start time, in clock ticks since boot. */
  readonly startTicks: number;
}

/** @param text the file contents, decoded with any ASCII-compatible encoding */
export function parseProcStat(text: string): ProcStat {
  // The command name is in parentheses and may itself contain `)`, so parse from the last closing parenthesis.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return {
    state: fields[0] ?? '',
    parentPid: Number(fields[1]),
    groupId: Number(fields[2]),
    sessionId: Number(fields[3]),
    majorFaults: Number(fields[9]),
    startTicks: Number(fields[19]),
  };
}
