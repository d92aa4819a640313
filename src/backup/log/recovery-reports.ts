import * as z from 'zod';
import { type RecoveryReport, reportSchema } from '../../protocol/record/recovery.ts';
import { ArchiveError, isDamage } from '../errors.ts';
import { decodeDocument, encodeDocument } from '../format/documents.ts';
import { REPORTS_PREFIX, reportKey } from '../format/object-keys.ts';
import { ArchiveStoreError, readWhole } from '../store/store-port.ts';
import type { Archive } from './archive.ts';

const FORMAT = 'etcd-mesos recovery';
const REPORT_BYTES_MAX = 1024 * 1024;

const documentSchema = z.strictObject({
  format: z.literal(FORMAT),
  version: z.literal(1),
  report: reportSchema,
});

export interface ArchivedReports {
  /** Oldest first. */
  readonly reports: readonly RecoveryReport[];
  readonly damaged: readonly { readonly object: string; readonly problem: string }[];
}

/** Stores a report, replacing an earlier version or a damaged copy. Does nothing if the report is unchanged. */
export async function putReport(
  { store }: Archive,
  report: RecoveryReport,
  signal: AbortSignal,
): Promise<void> {
  const key = reportKey(report.id);
  const bytes = encodeDocument(documentSchema.parse({ format: FORMAT, version: 1, report }));
  try {
    if (bytes.equals(await readWhole(store, key, { bytesMax: REPORT_BYTES_MAX, signal }))) return;
  } catch (error) {
    if (!isDamage(error) && !(error instanceof ArchiveStoreError && error.code === 'not-found')) throw error;
  }
  await store.put(key, bytes, { ifAbsent: false, signal });
}

export async function readReports({ store }: Archive, signal: AbortSignal): Promise<ArchivedReports> {
  const reports: RecoveryReport[] = [];
  const damaged: { object: string; problem: string }[] = [];
  for await (const { key, unreadable } of store.list(REPORTS_PREFIX, { marksUnreadable: true, signal })) {
    if (unreadable !== undefined) damaged.push({ object: key, problem: unreadable.message });
    if (unreadable !== undefined || !key.endsWith('.json')) continue;
    try {
      const bytes = await readWhole(store, key, { bytesMax: REPORT_BYTES_MAX, signal });
      reports.push(decodeDocument(documentSchema, key, bytes).report);
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      damaged.push({ object: key, problem: error.message });
    }
  }
  return { reports: reports.sort((one, other) => one.decidedAtMs - other.decidedAtMs), damaged };
}
