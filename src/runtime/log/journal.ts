import { fstatSync } from 'node:fs';

/* systemd's journal takes each line's level from a prefix such as `<3>`, and removes it. See sd-daemon(3). */

const SYSLOG_PRIORITIES: Readonly<Record<string, number>> = { error: 3, warn: 4, info: 6, debug: 7 };

/** A child process inherits the variable, so it counts only if it names this output. See systemd.exec(5). */
export function isJournal(fd: 1 | 2): boolean {
  const stream = process.env['JOURNAL_STREAM'];
  if (stream === undefined) return false;

  const { dev, ino } = fstatSync(fd, { bigint: true });
  return stream === `${dev}:${ino}`;
}

/** Prefixes every line, because the journal makes an entry of each. */
export function withPriority(text: string, level: string): string {
  return text.replace(/[^\n]+/g, (line) => `<${SYSLOG_PRIORITIES[level]}>${line}`);
}

/** Marks text for stderr as an error if stderr is the journal. Other readers get the text unchanged. */
export function markAsError(text: string): string {
  return isJournal(2) ? withPriority(text, 'error') : text;
}
