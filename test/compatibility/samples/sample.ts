import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Cleanup } from '../../cleanups.ts';
import { temporaryDirectory } from '../../proxy/proxy-process.ts';

/* What each release has really stored. test/data/releases/README.md lists the contents. */

export const SAMPLES_DIRECTORY = join(import.meta.dirname, '../../data/releases');
export const WITNESS_FILE = 'witness.json';

export const KINDS = ['open', 'closed', 'bucket', 'follower', 'installed'] as const;
export type Kind = (typeof KINDS)[number];

/** A key as `etcdctl get --write-out=json` prints it, with its numbers as text. It leaves out what is empty or zero. */
export interface ListedKey {
  readonly key: string;
  readonly create_revision: string;
  readonly mod_revision: string;
  readonly version: string;
  readonly value?: string;
  readonly lease?: string;
}

export interface Listing {
  readonly revision: string;
  readonly keys: readonly ListedKey[];
  /** The granted TTL of each lease that a key has. */
  readonly leases: Readonly<Record<string, string>>;
}

export interface Moment extends Listing {
  readonly epoch: number;
  /** The name under which a full backup of this moment is pinned. */
  readonly pin?: string;
}

/** What etcd and Mesos said of a cluster. The IDs of etcd are hexadecimal. */
export interface SeenCluster {
  readonly clusterId: string;
  readonly members: readonly { readonly id: string; readonly peerUrl: string; readonly clientUrl: string }[];
  readonly frameworkId: string;
  readonly tasks: readonly string[];
  readonly volumes: readonly string[];
}

/** What others than etcd-mesos saw while the release wrote the sample. */
export interface Witness {
  readonly commit: string;
  /** `archive` can restore each of these. */
  readonly moments: readonly Moment[];
  /** Only the spool has the last writes of this moment. */
  readonly spooled?: Moment;
  /** A time between two writes that were made while no archiver ran. */
  readonly unwatchedAtMs?: number;
  /** The cluster of each folder that has a record. */
  readonly clusters?: Readonly<Record<string, SeenCluster>>;
  /** The options that were typed for each configuration directory. */
  readonly typed?: Readonly<Record<string, Readonly<Record<string, string>>>>;
}

export interface SampleName {
  readonly release: string;
  readonly kind: Kind;
}

export interface Sample {
  readonly directory: string;
  readonly witness: Witness;
}

export const fileOf = ({ release, kind }: SampleName): string =>
  join(SAMPLES_DIRECTORY, release, `${kind}.tar.gz`);

export const isAtLeast = (release: string, first: string): boolean =>
  release.localeCompare(first, 'en', { numeric: true }) >= 0;

/** The first release that could write each kind. */
const FIRST_RELEASE: Readonly<Record<Kind, string>> = {
  open: '0.1',
  closed: '0.1',
  bucket: '0.1',
  installed: '0.6',
  follower: '0.8',
};

export const kindsOf = (release: string): readonly Kind[] =>
  KINDS.filter((kind) => isAtLeast(release, FIRST_RELEASE[kind]));

export function listSamples(...kinds: readonly Kind[]): readonly SampleName[] {
  return kinds.flatMap((kind) =>
    globSync(fileOf({ release: '*', kind }))
      .toSorted()
      .map((file) => ({ release: basename(dirname(file)), kind })),
  );
}

/** Unpacks the sample into a temporary directory, which the test may change. */
export function unpackSample(context: Cleanup, name: SampleName): Sample {
  const directory = temporaryDirectory(context);
  execFileSync('tar', ['-x', '-z', '--no-same-owner', '-f', fileOf(name), '-C', directory]);

  const witness = JSON.parse(readFileSync(join(directory, WITNESS_FILE), 'utf8')) as Witness;
  return { directory, witness };
}
