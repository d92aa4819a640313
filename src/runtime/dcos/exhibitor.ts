import * as z from 'zod';
import { jsonOf } from '../../base/body.ts';
import { responseExcerpt } from '../../base/printable-text.ts';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import { frameworkNodes } from '../../zookeeper/nodes.ts';
import { askDcos, type DcosCluster } from '../http/admin-router.ts';
import { StartError } from '../start-error.ts';

/* From outside a DC/OS cluster, its ZooKeeper can be read only through Exhibitor, which has no login of ours. */

export interface StatePlace {
  /** The path of the `zk://` address. */
  readonly path: string;
  readonly frameworkName: string;
}

/** Exhibitor reports a failure with status 200, and spells each byte in hexadecimal, followed by a space. */
const nodeSchema = z
  .object({ bytes: z.string().regex(/^[0-9a-f ]*$/), str: z.string() })
  .refine(({ bytes, str }) => bytes !== '' || str === '');

/** A node that does not exist is empty. */
export async function readStateNode(
  cluster: DcosCluster,
  place: StatePlace,
  name: 'record' | 'orderKey',
): Promise<Buffer> {
  const node = frameworkNodes(place.path, flattenFrameworkName(place.frameworkName))[name];
  const unreadable = (why: string): StartError =>
    new StartError('state-unusable', `Exhibitor does not show the ZooKeeper node ${node}: ${why}`);

  const path = `/exhibitor/exhibitor/v1/explorer/node-data?key=${encodeURIComponent(node)}`;
  const { status, text } = await askDcos(cluster, { method: 'GET', path, headers: {} }, ({ reason }) =>
    unreadable(reason),
  );

  const { data } = nodeSchema.safeParse(jsonOf(text));
  if (data === undefined) throw unreadable(`status ${status}: ${responseExcerpt(text)}`);
  return Buffer.from((data.bytes.match(/\S+/g) ?? []).map((byte) => Number.parseInt(byte, 16)));
}
