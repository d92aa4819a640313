/** What the code above a store may know about it. Whether it can append is told by `ArchiveStore.growing`. */
export interface StoreCapabilities {
  /** `false` if `ifAbsent` is checked in a separate request. Two writers that race may then both succeed. */
  readonly isConditional: boolean;
  /** Each request costs money, so revisions are written in batches, and nothing polls an idle archive. */
  readonly isBilled: boolean;
  /** Above 1, parallel calls hide the latency. It is 1 for a mount: a call that hangs blocks one of few file threads. */
  readonly callsAtOnce: number;
  /** A long log has too many objects to list or to delete one by one, so format 3 moves them into packs. */
  readonly usesPacks: boolean;
  /** A lifecycle rule may delete objects by their age, so those that must stay are written again and again. */
  readonly mayExpire: boolean;
  /** An object that is overwritten stays as a version of its key. A bucket shows this with each write. */
  readonly keepsVersions: boolean;
}

export const DIRECTORY_CAPABILITIES: StoreCapabilities = {
  isConditional: true,
  isBilled: false,
  callsAtOnce: 1,
  usesPacks: false,
  mayExpire: false,
  keepsVersions: false,
};

export const BUCKET_CAPABILITIES: StoreCapabilities = {
  isConditional: true,
  isBilled: true,
  callsAtOnce: 16,
  usesPacks: true,
  mayExpire: true,
  keepsVersions: false,
};
