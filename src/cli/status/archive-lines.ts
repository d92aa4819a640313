import { archiveDetails, archiveSummary } from '../../assessment/archive-status.ts';
import type { PublishedArchive } from '../../protocol/api/archive-view.ts';
import type { Paint } from '../common/colours.ts';
import { paintLine, paintPhrase } from './paint-phrase.ts';

const LABEL_WIDTH = 17;

/** The state of the archive in one line. */
export function archiveLine(archive: PublishedArchive | null, paint: Paint): string {
  return paintPhrase(archiveSummary(archive), paint);
}

export function archiveLines(archive: PublishedArchive, atMs: number, paint: Paint): readonly string[] {
  return archiveDetails(archive, atMs).map((line) => `  ${paintLine(line, paint, LABEL_WIDTH)}`);
}
