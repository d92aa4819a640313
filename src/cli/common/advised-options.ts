import type { Configuration } from '../../assessment/advice.ts';
import { isLoopback } from '../../base/http-address.ts';
import { quote } from '../../base/shell-quote.ts';
import { needOf, tokenPlaceholder } from '../../protocol/api/command-needs.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import { placeFlagsOf } from '../../protocol/stores/place-options.ts';
import type { ArchiveLocation } from '../../runtime/archive/archive-place.ts';
import type { SchedulerClient } from '../../runtime/http/scheduler-client.ts';

/* Adds to the commands that we print the options without which they would not run, or would reach another cluster. */

/** What this run of the program has been told, or has found out. */
export interface Circumstances {
  /** The archive options of the running command. */
  readonly location?: Partial<ArchiveLocation> & { readonly config?: string };
  /** Where the running command has each of its options from. */
  readonly sourceOf?: (option: string) => string | undefined;
  /** Absent if a command finds the scheduler without an option. */
  readonly scheduler?: string | undefined;
  readonly tokenFile?: string | undefined;
  /** The cluster's directory, if both the scheduler and the token come from there. */
  readonly directory?: string | undefined;
  /** The role that the scheduler grants this user. Absent if no scheduler has said it. */
  readonly role?: string;
  readonly view?: Pick<PublishedView, 'framework' | 'scheduler' | 'archive' | 'tls'>;
  /** Set if a scheduler may read the backups for this command. It always returns the same client. */
  readonly reachScheduler?: (() => Promise<SchedulerClient>) | undefined;
  /** Whether the directory or the server is that of `backup follow`. */
  readonly isFollower?: boolean;
  /** Where options are changed, unless the directory or the view tells. */
  readonly configuration?: Configuration | undefined;
}

let known: Circumstances = {};

export function noteCircumstances(more: Circumstances): void {
  known = { ...known, ...more };
}

export const knownCircumstances = (): Circumstances => known;

type Options = Readonly<Record<string, string | true | undefined>>;

/**
 * Returns the options to append, each after a space.
 * @param command the words after `etcd-mesos`. An option that it has already is not repeated.
 */
export function missingOptions(command: string, circumstances: Circumstances): string {
  return Object.entries(optionsFor(command, circumstances))
    .filter(([name, value]) => value !== undefined && !new RegExp(` --${name}[ =]`).test(`${command} `))
    .map(([name, value]) => ` --${name}${typeof value === 'string' ? ` ${quote(value)}` : ''}`)
    .join('');
}

function optionsFor(command: string, circumstances: Circumstances): Options {
  const { scheduler, tokenFile, directory, role, view } = circumstances;
  const need = needOf(command);
  if (need === null) return {};
  if (/ --config[ =]/.test(command)) return {};
  if (need === 'archive') return archiveOptions(circumstances);
  if (directory !== undefined && tokenPlaceholder(command, role ?? 'destroy') === null)
    return { config: directory };
  if (need === 'members') {
    const name = view?.framework.name;
    // On the scheduler's host, the state directory leads to the key.
    const isHere = scheduler === undefined || isLoopback(new URL(scheduler).hostname);
    return {
      'framework-name': name === 'etcd' ? undefined : name,
      'order-key-file': view?.tls?.servesTls === true && !isHere ? 'ORDER_KEY_FILE' : undefined,
    };
  }
  if (role === 'none' && view?.scheduler.hasDirectory === true && tokenPlaceholder(command, role) !== null)
    return { scheduler, config: 'DIRECTORY' };

  // A pipe, as in `--token-file <(…)`, cannot be read again.
  const isPipe = /^\/(dev\/(fd\/|stdin$)|proc\/)/.test(tokenFile ?? '');
  const placeholder = role === undefined ? null : tokenPlaceholder(command, isPipe ? 'none' : role);
  return { scheduler, 'token-file': placeholder ?? (isPipe || role === 'none' ? undefined : tokenFile) };
}

/** Returns `null` unless the directory has named the archive. With `--archive`, a command would read no second location. */
export function configuredArchiveOptions({ location = {}, sourceOf }: Circumstances): Options | null {
  if (sourceOf?.('archive') !== 'config') return null;

  const typed = Object.entries(location).filter(([name]) => sourceOf(name) === 'cli');
  return { config: location.config, ...placeFlagsOf(Object.fromEntries(typed)) };
}

function archiveOptions(circumstances: Circumstances): Options {
  const configured = configuredArchiveOptions(circumstances);
  if (configured !== null) return configured;

  const { location = {}, directory, view } = circumstances;
  if (directory !== undefined && location.archive === undefined) return { config: directory };
  return { archive: location.archive ?? view?.archive?.place ?? 'ARCHIVE', ...placeFlagsOf(location) };
}
