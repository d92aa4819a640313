import { isUtf8 } from 'node:buffer';
import { printable, quotedBytes } from '../../base/printable-text.ts';
import { countOf } from '../../base/quantities.ts';
import { encodeFields } from '../../etcd/protobuf.ts';
import type { DiskKeys, DiskRequest } from '../../runtime/recovery/disk-keys.ts';
import type { Entry } from '../../undo/history/entry.ts';
import type { GivenScope } from '../../undo/history/history.ts';
import type { PastKeys } from '../../undo/history/keys-at.ts';
import type { FormatFlags, GetFlags } from './history-flags.ts';
import { remarkOnAbsent, withSelectedKeys } from './selected-keys.ts';
import { printAll, remark } from './stream-output.ts';

/** The parts of one of etcdctl's formats for a RangeResponse. The archive does not know a member ID or a Raft term. */
interface Format {
  head(clusterId: bigint, revision: bigint, count: number): string | Buffer;
  entry(entry: Entry, isFirst: boolean): string | Buffer;
  tail(count: number): string | Buffer;
}

/** Runs `etcd-mesos backup get`. */
export async function printKeys(given: GivenScope, flags: GetFlags): Promise<void> {
  await withSelectedKeys(given, flags, async (selected) => {
    await printAll(partsOf(selected.keys, selected, flags));
    await remarkOnAbsent(selected);
    const isOfObjects = given.kind === 'object' || given.kind === 'namespace';
    remarkOnCount(selected.keys, selected.point, flags, isOfObjects ? '-o yaml' : '--values');
  });
}

/** Runs `etcd-mesos recovery get`. */
export async function printDiskKeys(directory: string, flags: DiskRequest & FormatFlags): Promise<void> {
  const { withDiskKeys } = await import('../../runtime/recovery/disk-keys.ts');
  await withDiskKeys(directory, flags, async ({ keys, damage, ...header }) => {
    await printAll(partsOf(keys, header, flags));
    remarkOnCount(keys, `revision ${header.revision}`, flags, '--values');
    if (damage === null) return;
    const advice = 'If the log has a volume of its own, add --wal-dir.';
    remark(`The last writes may be missing, because the log is incomplete: ${damage}. ${advice}`);
    process.exitCode = 1;
  });
}

function remarkOnCount({ count }: PastKeys, point: string, { values }: FormatFlags, option: string): void {
  const hidden = values === true || count === 0 ? '' : ` To see the values, add ${option}.`;
  // A person who redirects the value must still learn that the key was not found.
  if (process.stderr.isTTY) remark(`${countOf(count, 'key')} at ${point}.${hidden}`);
}

async function* partsOf(
  keys: PastKeys,
  { clusterId, revision }: Pick<DiskKeys, 'clusterId' | 'revision'>,
  flags: FormatFlags,
): AsyncGenerator<string | Buffer> {
  const name = flags.json === true ? 'json' : flags.writeOut;
  const format = name === 'simple' ? simple(flags) : FORMATS[name];
  yield format.head(BigInt(`0x${clusterId}`), revision, keys.count);
  let isFirst = true;
  for await (const entry of keys) {
    yield format.entry(flags.values === true ? entry : { ...entry, value: Buffer.alloc(0) }, isFirst);
    isFirst = false;
  }
  yield format.tail(keys.count);
}

const NEWLINE = Buffer.from('\n');

function simple({ hex, printValueOnly }: FormatFlags): Format {
  const shown = (bytes: Buffer): Buffer => {
    if (hex === true) return Buffer.from(bytes.toString('hex').replace(/../g, '\\x$&'));
    const isHarmless = (text: string): boolean => printable(text) === text;
    if (
      !process.stdout.isTTY ||
      (isUtf8(bytes) &&
        bytes
          .toString()
          .split(/[\n\t]/)
          .every(isHarmless))
    )
      return bytes;
    return Buffer.from(quotedBytes(bytes));
  };
  return {
    head: () => '',
    entry: ({ key, value }) =>
      Buffer.concat([...(printValueOnly === true ? [] : [shown(key), NEWLINE]), shown(value), NEWLINE]),
    tail: () => '',
  };
}

const signed = (id: bigint): bigint => BigInt.asIntN(64, id);

const FORMATS: Readonly<Record<Exclude<FormatFlags['writeOut'], 'simple'>, Format>> = {
  json: {
    head: (clusterId, revision, count) =>
      `{"header":{"cluster_id":${clusterId},"revision":${revision}}${count === 0 ? '' : ',"kvs":['}`,
    entry: ({ key, value, createRevision, modRevision, version, lease }, isFirst) =>
      `${isFirst ? '' : ','}{"key":"${key.toString('base64')}","create_revision":${createRevision},` +
      `"mod_revision":${modRevision},"version":${version}` +
      `${value.length === 0 ? '' : `,"value":"${value.toString('base64')}"`}${lease === 0n ? '' : `,"lease":${signed(lease)}`}}`,
    tail: (count) => (count === 0 ? '}\n' : `],"count":${count}}\n`),
  },
  fields: {
    head: (clusterId, revision) =>
      `"ClusterID" : ${clusterId}\n"MemberID" : 0\n"Revision" : ${revision}\n"RaftTerm" : 0\n`,
    entry: ({ key, value, createRevision, modRevision, version, lease }) =>
      `"Key" : ${quotedBytes(key)}\n"CreateRevision" : ${createRevision}\n"ModRevision" : ${modRevision}\n` +
      `"Version" : ${version}\n"Value" : ${quotedBytes(value)}\n"Lease" : ${signed(lease)}\n`,
    tail: (count) => `"More" : false\n"Count" : ${count}\n`,
  },
  protobuf: {
    head: (clusterId, revision) =>
      encodeFields([
        [
          1,
          encodeFields([
            [1, clusterId],
            [3, revision],
          ]),
        ],
      ]),
    entry: ({ key, value, createRevision, modRevision, version, lease }) => {
      const ifAny = value.length === 0 ? [] : [[5, value] as const];
      return encodeFields([
        [
          2,
          encodeFields([[1, key], [2, createRevision], [3, modRevision], [4, version], ...ifAny, [6, lease]]),
        ],
      ]);
    },
    tail: (count) => encodeFields([[4, BigInt(count)]]),
  },
};
