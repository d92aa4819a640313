import type { Archiver } from '../backup/archiver/archiver.ts';
import type { Full } from '../backup/log/full.ts';
import type { Cause } from '../backup/pass/full-needs.ts';
import type { Attempts } from '../backup/pass/upkeep-state.ts';
import type { VerifiedFull } from '../reconcile/observation.ts';
import type { HostPasses } from './host.ts';

export interface TakenFull extends Full {
  /** The second backup location, if the first took no writes. It will never get this backup. */
  readonly onlyIn?: string;
}

interface VerifiedFullsOptions {
  /** Takes a full backup and verifies it with a test restore. Does not retry on failure. */
  readonly take: (reason: string) => Promise<TakenFull>;
  /** The archiver that takes full backups at present. */
  readonly archiver: () => Archiver | undefined;
  readonly passes: HostPasses;
  /** Requests a new pass of the host. */
  readonly onChange: () => void;
}

/** Asks for one epoch's verified full backups, and remembers the newest. */
export class VerifiedFulls {
  newest: VerifiedFull | null = null;
  /** The archivers of the epoch share this, so that a new one skips no pause. */
  readonly repeats = new Map<Cause, Attempts>();
  readonly #options: VerifiedFullsOptions;

  constructor(options: VerifiedFullsOptions) {
    this.#options = options;
  }

  async now(reason: string): Promise<TakenFull> {
    const rollout = this.#options.passes.newest?.rolloutId ?? null;
    const full = await this.#options.take(reason);
    this.add(full, rollout);
    return full;
  }

  /** Call this in each pass for as long as the backup is wanted. The archiver's upkeep decides when it is taken. */
  want(cause: Cause, reason: string, onVerified?: () => void): void {
    const rollout = this.#options.passes.newest?.rolloutId ?? null;
    const settle = (result: Full | Error): void => {
      if (result instanceof Error) return;
      this.add(result, rollout);
      onVerified?.();
    };

    this.#options.archiver()?.request({ reason, verify: true, cause, settle });
  }

  /** @param rollout the update that was in progress when the backup was asked for */
  readonly add = (full: Full, rollout: string | null = null): void => {
    this.newest = { finishedAtMs: full.document.finishedAtMs, rollout };
    this.repeats.delete('safeguard');
    this.#options.onChange();
  };
}
