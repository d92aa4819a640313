/** Hints for system errors that indicate a problem with the machine rather than a bug. */
const HINTS: Readonly<Record<string, string>> = {
  ENOSPC: 'Free some space on that disk.',
  EDQUOT: 'Free some space, or raise the disk quota.',
  EROFS: 'The file system is read-only. Use a path on a writable file system.',
  EACCES:
    'The current user lacks permission. Use another path, or run the command as the user who owns the path.',
  EPERM:
    'The current user lacks permission. Use another path, or run the command as the user who owns the path.',
  EIO: 'The disk reported an I/O error. Check the kernel log.',
  EMFILE: 'Raise the open file limit (ulimit -n).',
  ENFILE: 'Too many files are open on this machine.',
  EAGAIN: 'This machine cannot start another process. Check ulimit -u.',
  ENOMEM: 'This machine has no free memory.',
};

/** Returns a hint for a known system error, or `null` for any other error. */
export function systemErrorHint(error: unknown): string | null {
  if (!(error instanceof Error) || !('code' in error) || !('syscall' in error)) return null;
  return HINTS[String(error.code)] ?? null;
}
