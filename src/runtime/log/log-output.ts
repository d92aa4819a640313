import { fstatSync, writeSync } from 'node:fs';

/** Writes log lines to stdout or stderr. Write failures never crash or block the process. */
export interface LogOutput {
  /**
   * Writes a newline-terminated line without throwing. The write is normally synchronous. If the output is a pipe that
   * is full, the line is buffered so that the caller is not blocked.
   */
  write(line: string): void;
}

/** The lines that were dropped since the last successful write. */
export interface LostLines {
  readonly count: number;
  /** The reason for the most recent failure, such as `ENOSPC`. */
  readonly problem: string;
}

/** How many bytes of log lines are buffered while the output pipe is full. Further lines are dropped. */
const BUFFER_BYTES_MAX = 1024 * 1024;

/** @param noticeOf formats the notice that is logged after lines have been dropped */
export function createLogOutput(fd: 1 | 2, noticeOf: (lost: LostLines) => string): LogOutput {
  const writeText = fstatSync(fd).isFile() ? fileWriter(fd) : streamWriter(fd);
  let lost: LostLines | null = null;
  return {
    write: (line) => {
      const earlier = lost;
      lost = null;
      // Start with a newline, because the dropped line may have been partially written.
      const text = earlier === null ? line : `\n${noticeOf(earlier)}${line}`;
      writeText(text, (problem) => {
        lost = { count: (lost?.count ?? 0) + (earlier?.count ?? 0) + 1, problem };
      });
    },
  };
}

type WriteText = (text: string, onLost: (problem: string) => void) => void;

function fileWriter(fd: number): WriteText {
  return (text, onLost) => {
    const bytes = Buffer.from(text);
    try {
      for (let at = 0; at < bytes.byteLength; ) at += writeSync(fd, bytes, at);
    } catch (error) {
      onLost(codeOf(error));
    }
  };
}

const ignoreError = (): void => undefined;

function streamWriter(fd: 1 | 2): WriteText {
  const stream = fd === 1 ? process.stdout : process.stderr;
  // An unhandled `error` event would crash the process. Errors are handled in the write callback instead.
  if (!stream.listeners('error').includes(ignoreError)) stream.on('error', ignoreError);
  return (text, onLost) => {
    if (stream.writableLength > BUFFER_BYTES_MAX) {
      onLost('the pipe is full');
      return;
    }
    stream.write(text, (error) => {
      if (error != null) onLost(codeOf(error));
    });
  };
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? String(error);
}
