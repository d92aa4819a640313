import type { EditableFile } from '../../../src/backup/bolt/file-port.ts';
import { FreePages } from '../../../src/backup/bolt/free-pages.ts';
import { BoltWriter } from '../../../src/backup/bolt/writer.ts';
import { createChance } from '../../sim/prng.ts';

/**
 * Starts a database whose pages lie in random order, as they do after many compactions.
 * @param places how many pages are scattered. Later pages are appended.
 * @param placePages the most pages that one leaf or branch occupies
 */
export async function scatteringWriter(
  file: EditableFile,
  pageSizeBytes: number,
  places: number,
  placePages = 1,
): Promise<BoltWriter> {
  await new BoltWriter(file, pageSizeBytes).finish();
  const first = file.sizeBytes / pageSizeBytes;
  const ids = createChance(1)
    .stream('pages')
    .shuffle(Array.from({ length: places }, (_, place) => first + place * placePages));
  let taken = 0;
  class Scattered extends FreePages {
    override take(): number | null {
      taken += 1;
      return ids.pop() ?? first + (taken - 1) * placePages;
    }
  }
  return await BoltWriter.edit(file, new Scattered(first));
}
