import { encodeFields } from '../../etcd/protobuf.ts';
import { crc32c } from '../backend/crc32c.ts';
import { fileNumber, type RaftPosition } from '../wal/format.ts';

export interface RaftMember {
  readonly id: bigint;
  readonly name: string;
  /** Several URLs are separated by commas, as in etcd's flags. */
  readonly peerUrl: string;
}

/** Lists a member's peer URLs in the order in which etcd stores and hashes them. */
export const peerUrlsIn = (peerUrl: string): readonly string[] => peerUrl.split(',').toSorted();

/** A directory of etcd's v2 store. Each entry is a subdirectory or the value of a key. */
interface StoreTree {
  readonly [name: string]: StoreTree | string;
}

export const snapFileName = ({ term, index }: RaftPosition): string =>
  `${fileNumber(term)}-${fileNumber(index)}.snap`;

/** Encodes a `raftpb.ConfState`. */
export const encodeConfState = (voters: readonly bigint[]): Buffer =>
  encodeFields(voters.map((id) => [1, id] as const));

/**
 * Encodes a `.snap` file. etcd reads the voters from this file before version 3.7, and the member list before 3.6.
 * Later versions take both from the database.
 */
export function encodeSnapFile(
  { term, index }: RaftPosition,
  voters: readonly bigint[],
  members: readonly RaftMember[],
): Buffer {
  const metadata = encodeFields([
    [1, encodeConfState(voters)],
    [2, BigInt(index)],
    [3, BigInt(term)],
  ]);
  const snapshot = encodeFields([
    [1, storeJson(members)],
    [2, metadata],
  ]);
  return encodeFields([
    [1, BigInt(crc32c(snapshot))],
    [2, snapshot],
  ]);
}

function storeJson(members: readonly RaftMember[]): string {
  const entries = members.map(({ id, name, peerUrl }): [string, StoreTree] => [
    id.toString(16),
    {
      attributes: JSON.stringify({ name }),
      raftAttributes: JSON.stringify({ peerURLs: peerUrlsIn(peerUrl) }),
    },
  ]);
  // etcd keeps its own data under /0, and the keys of v2 clients under /1.
  const root = storeNode('', { 0: { members: Object.fromEntries(entries) }, 1: {} });
  return JSON.stringify({ Root: root, CurrentVersion: 2 });
}

function storeNode(path: string, content: StoreTree | string): object {
  if (typeof content === 'string') return { Path: path, Value: content, Children: null };
  const children = Object.entries(content).map(([name, child]) => [
    name,
    storeNode(`${path}/${name}`, child),
  ]);
  return { Path: path || '/', Value: '', Children: Object.fromEntries(children) };
}
