import { describeError } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { SOURCE_NAMES, type SourceName, type SourceStatus } from '../../protocol/api/proxy-status.ts';

/** Remembers whether each source last worked or failed, and logs when that changes. */
export class SourceBoard {
  readonly #log: Logger;
  readonly #statuses = new Map<SourceName, SourceStatus>();
  #changed = Promise.withResolvers<void>();

  constructor(log: Logger) {
    this.#log = log;
  }

  list(): SourceStatus[] {
    return SOURCE_NAMES.map((name) => this.#statuses.get(name) ?? { name, state: 'unused', message: null });
  }

  isOk(name: SourceName): boolean {
    return this.#statuses.get(name)?.state === 'ok';
  }

  /** Returns the address that the source was read from, or `null` if it does not work. */
  placeOf(name: 'zookeeper' | 'scheduler'): string | null {
    return this.isOk(name) ? (this.#statuses.get(name)?.message ?? null) : null;
  }

  /** Resolves once each of these sources has been tried, or has been found unnecessary. */
  async tried(...names: readonly SourceName[]): Promise<void> {
    while (!names.every((name) => this.#statuses.has(name))) await this.#changed.promise;
  }

  noteOk(name: SourceName, message: string): void {
    if (!this.isOk(name)) this.#log.info('source works', { source: name, message });
    this.#note({ name, state: 'ok', message });
  }

  noteFailure(name: SourceName, error: unknown): void {
    const message = describeError(error);
    if (this.#statuses.get(name)?.state !== 'failed')
      this.#log.warn('source failed', { source: name, message });
    this.#note({ name, state: 'failed', message });
  }

  noteUnused(name: SourceName): void {
    this.#note({ name, state: 'unused', message: null });
  }

  #note(status: SourceStatus & { readonly name: SourceName }): void {
    this.#statuses.set(status.name, status);
    this.#changed.resolve();
    this.#changed = Promise.withResolvers<void>();
  }
}
