/** What a role of etcd allows on the keys from `from` up to, but without, `to`. Keys are in Latin-1, one character per byte. */
export interface Right {
  /** `manage` stands for what only the role `root` may do. */
  readonly mode: 'read' | 'write' | 'manage';
  readonly from: string;
  readonly to: string;
}

/** Whether `rights` allow everything that `needed` does. */
export function covers(rights: readonly Right[], needed: readonly Right[]): boolean {
  const ordered = rights.toSorted(
    (one, other) => Number(one.from > other.from) - Number(one.from < other.from),
  );
  return needed.every(({ mode, from, to }) => {
    let coveredTo = from;
    for (const right of ordered)
      if (right.mode === mode && right.from <= coveredTo && right.to > coveredTo) coveredTo = right.to;
    return coveredTo >= to;
  });
}
