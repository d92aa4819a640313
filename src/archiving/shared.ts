import type { Pace } from '../backup/upkeep/pace.ts';
import type { Clock, Ids, Logger } from '../base/ports.ts';
import type { PublishedArchive } from '../protocol/api/archive-view.ts';
import type { ArchiveAccess } from './archive-access.ts';
import type { CatalogueVersions } from './catalogue-versions.ts';
import type { ArchiveHost } from './host.ts';
import type { Place } from './places.ts';
import type { VerifiedFulls } from './verified-fulls.ts';

export interface ArchivingOptions {
  readonly access: ArchiveAccess;
  readonly versions: CatalogueVersions;
  readonly clock: Clock;
  readonly ids: Ids;
  readonly log: Logger;
  /** Requests a new pass of the host. */
  readonly onChange: () => void;
  readonly report: (text: string, reason: string) => void;
}

/** What all locations and jobs have in common. */
export interface Shared extends ArchivingOptions, ArchiveHost {
  readonly pace: Pace | undefined;
  /** Aborts when the host stops archiving. */
  readonly ended: AbortSignal;
  /** Each epoch gets new ones, so that a backup which ends late cannot count for the next epoch. */
  fulls: VerifiedFulls;
}

/** How far a place has come in the current epoch. */
export interface Progress extends Pick<PublishedArchive, 'id' | 'state' | 'archivedRevision' | 'gaps'> {
  readonly lastFull: { readonly name: string } | null;
  readonly fullWanted?: PublishedArchive['fullWanted'];
}

/** A `Location`, as its chores see it. */
export interface KeptPlace {
  readonly shared: Shared;
  readonly place: Place;
  progress(): Progress;
  /** Ends the turn. The next one begins at once, and checks whose the place is and which format it has. */
  reopen(): void;
}
