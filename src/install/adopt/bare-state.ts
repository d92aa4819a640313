import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { describeError } from '../../base/errors.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { FORMER_PATH_VARIABLE } from '../../protocol/options/package-app.ts';
import { parseRecord } from '../../protocol/record/stored-record.ts';
import { parseOrderKey } from '../../protocol/signature.ts';
import { askDcos, type DcosCluster } from '../../runtime/http/admin-router.ts';
import { validZooKeeperUrl } from '../../runtime/state/ensembles.ts';
import { withFormerPath } from '../../runtime/state/former-path.ts';
import { openOrderKey } from '../../runtime/state/order-key-file.ts';
import { openStateToRead } from '../../runtime/state/scheduler-state.ts';
import { decodeStateFile } from '../../runtime/state/state-header.ts';
import { frameworkNodes } from '../../zookeeper/nodes.ts';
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

/** From outside a DC/OS cluster, its ZooKeeper can be read only through Exhibitor, which has no login of ours. */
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
    const nodes = frameworkNodes(path, flattenFrameworkName(options.frameworkName));
    const stored = await readNode(cluster, nodes.record);
    if (stored.length === 0) continue;

    const orderKey =
      options.orderKeyFile === null
        ? parseOrderKey(String(await readNode(cluster, nodes.orderKey)))
        : await openOrderKey(options.orderKeyFile, { mayCreate: false });
    return { record: parseRecord(decodeStateFile(stored, nodes.record).bytes), orderKey };
  }
  throw noCluster(options);
}

/** Exhibitor reports a failure with status 200, and spells each byte in hexadecimal, followed by a space. */
const nodeSchema = z
  .object({ bytes: z.string().regex(/^[0-9a-f ]*$/), str: z.string() })
  .refine(({ bytes, str }) => bytes !== '' || str === '');

/** A node that does not exist is empty. */
async function readNode(cluster: DcosCluster, node: string): Promise<Buffer> {
  const unreadable = (why: string): SetupError =>
    new SetupError('step-failed', `Exhibitor does not show the ZooKeeper node ${node}: ${why}`);
  const path = `/exhibitor/exhibitor/v1/explorer/node-data?key=${encodeURIComponent(node)}`;
  const { status, text } = await askDcos(cluster, { method: 'GET', path, headers: {} }, ({ cause }) =>
    unreadable(describeError(cause)),
  );

  const { data } = nodeSchema.safeParse(jsonOf(text));
  if (data === undefined) throw unreadable(`status ${status}: ${responseExcerpt(text)}`);
  return Buffer.from((data.bytes.match(/\S+/g) ?? []).map((byte) => Number.parseInt(byte, 16)));
}

function noCluster({ zkState, stateDir, frameworkName }: SchedulerOptions): SetupError {
  return new SetupError('check-failed', `${zkState ?? stateDir} holds no cluster named ${frameworkName}`, {
    hint: 'Nothing was written. For a new cluster, leave out --adopt.',
  });
}
