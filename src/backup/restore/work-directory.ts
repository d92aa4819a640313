import type { EditableFile } from '../bolt/file-port.ts';

/** The scratch directory for a restore, also used by the etcd tools. The caller must delete the directory. */
export interface WorkDirectory {
  /** Creates an empty file. Use `full` for a copy of a full backup and `result` for what is made from it. */
  newFile(purpose: 'full' | 'result'): Promise<WorkFile>;
  /** Calls `work` with the path of a new directory, and removes that directory with its contents afterwards. */
  withDirectory<T>(work: (path: string) => Promise<T>): Promise<T>;
}

export interface WorkFile extends EditableFile {
  /** An absolute path. */
  readonly path: string;
  /** Syncs the file to the disk and closes it, so that other programs can use it. */
  close(): Promise<void>;
  /** Deletes the file. Succeeds even if the file was already deleted or moved. */
  remove(): Promise<void>;
}
