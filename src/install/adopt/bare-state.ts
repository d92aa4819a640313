import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { FORMER_PATH_VARIABLE } from '../../protocol/options/package-app.ts';
import { parseRecord } from '../../protocol/record/stored-record.ts';
import { parseOrderKey } from '../../protocol/signature.ts';
import { readStateNode } from '../../runtime/dcos/exhibitor.ts';
import type { DcosCluster } from '../../runtime/http/admin-router.ts';
import { validZooKeeperUrl } from '../../runtime/state/ensembles.ts';
import { withFormerPath } from '../../runtime/state/former-path.ts';
import { openOrderKey } from '../../runtime/state/order-key-file.ts';
import { openStateToRead } from '../../runtime/state/scheduler-state.ts';
import { decodeStateFile } from '../../runtime/state/state-header.ts';
import { SILENT } from '../check/check-master.ts';
import { SetupError } from '../setup/setup.ts';
import type { Settings } from '../start/platform.ts';
import type { BareState } from './bare-service.ts';

/* Reads the record and the order key of a running scheduler, without disturbing it. */

export async function readState(given: SchedulerOptions, environment: Settings): Promise<BareState> {
  const options = await withFormerPath(given, environment, SILENT, new AbortController().signal);
  const state = await openStateToRead(options, SILENT);
  try {
    const bytes = await state.recordBytes();
    if (bytes === null) throw noCluster(options);
    return { record: parseRecord(bytes), orderKey: await state.orderKey() };
  } finally {
    await state.close();
  }
}

export async function readStateFromExhibitor(
  cluster: DcosCluster,
  options: SchedulerOptions,
  environment: Settings,
): Promise<BareState> {
  const paths = [
    validZooKeeperUrl(options.zkState ?? '').path,
    environment[FORMER_PATH_VARIABLE] ?? [],
  ].flat();
  for (const path of paths) {
    const place = { path, frameworkName: options.frameworkName };
    const stored = await readStateNode(cluster, place, 'record');
    if (stored.length === 0) continue;

    const orderKey =
      options.orderKeyFile === null
        ? parseOrderKey(String(await readStateNode(cluster, place, 'orderKey')))
        : await openOrderKey(options.orderKeyFile, { mayCreate: false });
    return { record: parseRecord(decodeStateFile(stored, path).bytes), orderKey };
  }
  throw noCluster(options);
}

function noCluster({ zkState, stateDir, frameworkName }: SchedulerOptions): SetupError {
  return new SetupError('check-failed', `${zkState ?? stateDir} holds no cluster named ${frameworkName}`, {
    hint: 'Nothing was written. For a new cluster, leave out --adopt.',
  });
}
