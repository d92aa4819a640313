import type { WorkDirectory } from '../../src/backup/restore/work-directory.ts';
import { createMemoryFile, type MemoryFile } from './memory-file.ts';

export interface MemoryWorkDirectory extends WorkDirectory {
  /** The files that were not removed. */
  left(): readonly MemoryFile[];
}

export function createMemoryWorkDirectory(): MemoryWorkDirectory {
  const files = new Map<string, MemoryFile>();
  let made = 0;
  return {
    newFile: async (purpose) => {
      made += 1;
      const path = `/memory/${purpose}-${made}`;
      const file = createMemoryFile();
      files.set(path, file);
      return {
        path,
        get sizeBytes() {
          return file.sizeBytes;
        },
        readAt: file.readAt,
        writeAt: file.writeAt,
        truncate: file.truncate,
        close: async () => {},
        remove: async () => void files.delete(path),
      };
    },
    withDirectory: async (work) => {
      made += 1;
      return await work(`/memory/directory-${made}`);
    },
    left: () => [...files.values()],
  };
}
