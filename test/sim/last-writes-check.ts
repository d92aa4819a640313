import type { ClusterRecord } from '../../src/protocol/record/cluster-record.ts';
import type { OperatorCommand } from '../../src/reconcile/commands.ts';
import type { DataDirectory } from './model-raft.ts';

export interface LastWritesCheckOptions {
  readonly record: () => ClusterRecord | null;
  /** What the better backup location restores of a cluster, without any spool. `null` without an archive. */
  readonly storedRevision: (clusterId: string) => Promise<number | null>;
  readonly onViolation: (text: string) => void;
}

/**
 * Rule D5: an uninstall destroys no revision that the backup locations lack, unless the operator has given it up. Some
 * member has applied each write that was acknowledged, so the check goes by the data on the volumes.
 */
export class LastWritesCheck {
  readonly #options: LastWritesCheckOptions;
  #destroyed: { readonly clusterId: string; readonly revision: number }[] = [];
  #isGivenUp = false;

  constructor(options: LastWritesCheckOptions) {
    this.#options = options;
  }

  commandSent(command: OperatorCommand): void {
    if (command.kind === 'uninstall' && command.discardUnarchived === true) this.#isGivenUp = true;
  }

  destroying({ clusterId, store: { revision } }: DataDirectory): void {
    const record = this.#options.record();
    const isUninstalled = record?.uninstall?.confirmed === true && record.epoch.clusterId === clusterId;

    if (isUninstalled && !this.#isGivenUp) this.#destroyed.push({ clusterId, revision });
  }

  /** Must be called after every simulation step. */
  async step(): Promise<void> {
    for (const { clusterId, revision } of this.#destroyed.splice(0)) {
      const stored = await this.#options.storedRevision(clusterId);
      if (stored !== null && stored < revision)
        this.#options.onViolation(
          `D5 violated: revision ${revision} is destroyed, but the backups end at ${stored}`,
        );
    }
  }
}
