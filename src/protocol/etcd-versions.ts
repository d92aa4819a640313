import { CodedError } from '../base/errors.ts';
import { ETCD_DEFECTS, type EtcdDefect } from './etcd-defects.ts';

export interface EtcdVersion {
  readonly major: number;
  readonly minor: number;
  readonly patch: number;
  /** The complete version as etcd prints it, such as `3.6.0-rc.1`. */
  readonly text: string;
}

export interface VersionVerdict {
  /** The reason why this version cannot be run at all, or `null` if it is supported. */
  readonly unsupported: string | null;
  /**
   * Explains why this version is rejected for new clusters and updates, and suggests an alternative. `null` if the
   * version is acceptable. Clusters that already run a rejected version keep running.
   */
  readonly refusal: string | null;
  /** Human-readable warnings, shown in the status of every member that runs this version. */
  readonly warnings: readonly string[];
}

const OLDEST_MINOR = 4;
/** The latest etcd minor version that is tested with this release, and whose data a recovery can read. */
export const NEWEST_MINOR = 7;

/** The etcd binary cannot be used. */
export class EtcdBinaryError extends CodedError<'not-found' | 'unparsable' | 'refused' | 'not-run'> {}

/** Parses the output of `etcd --version`. Throws an {@link EtcdBinaryError} with code `unparsable` on failure. */
export function parseEtcdVersion(output: string): EtcdVersion {
  const match = /etcd Version:\s*(\d+\.\d+\.\d+\S*)/.exec(output);
  const version = match === null ? null : readEtcdVersion(match[1] ?? '');
  if (version !== null) return version;
  const shown = JSON.stringify(output.trim().slice(0, 200));
  throw new EtcdBinaryError('unparsable', `unexpected output from etcd --version: ${shown}`, {
    hint: `Specify the path to a binary of etcd 3.${OLDEST_MINOR} to 3.${NEWEST_MINOR}.`,
  });
}

/** Parses the version string that a member reports. Returns `null` if the string is invalid. */
export function readEtcdVersion(text: string | null): EtcdVersion | null {
  const match = text === null ? null : /^(\d+)\.(\d+)\.(\d+)/.exec(text);
  if (text === null || match === null) return null;
  return { major: Number(match[1]), minor: Number(match[2]), patch: Number(match[3]), text };
}

export function judgeVersion(version: EtcdVersion): VersionVerdict {
  if (version.major !== 3 || version.minor < OLDEST_MINOR) {
    const unsupported = `etcd ${version.text} is not supported; use 3.${OLDEST_MINOR} to 3.${NEWEST_MINOR}`;
    return { unsupported, refusal: unsupported, warnings: [] };
  }
  const untested = untestedOf(version.text);
  if (untested !== null) return { unsupported: null, refusal: null, warnings: [untested] };
  const defects = ETCD_DEFECTS.filter((defect) => affects(defect, version));
  const fatal = defects.filter(({ answer }) => answer === 'refuse');
  return {
    unsupported: null,
    refusal: fatal.length === 0 ? null : describeRefusal(version, fatal),
    warnings: defects
      .filter(({ answer }) => answer === 'refuse' || answer === 'warn')
      .map((defect) => warningOf(defect, version)),
  };
}

/** Describes a serious defect of this version. Returns `null` if it has none or is unknown. */
export function refusalOf(version: string | null): string | null {
  const parsed = readEtcdVersion(version);
  return parsed === null ? null : judgeVersion(parsed).refusal;
}

/** Says that the version is newer than the tested ones. Returns `null` for tested or unknown versions. */
export function untestedOf(version: string | null): string | null {
  if ((readEtcdVersion(version)?.minor ?? 0) <= NEWEST_MINOR) return null;
  return `etcd ${version} is newer than 3.${NEWEST_MINOR}, the latest version tested with this etcd-mesos release`;
}

/** Returns why a new cluster or an update must not use this version, be it defective or untested. */
export function objectionToUsing(version: string | null, allowsUntested = false): string | null {
  const untested = allowsUntested ? null : untestedOf(version);
  if (untested === null) return refusalOf(version);
  return `${untested}, so the cluster could not be recovered; use etcd 3.${NEWEST_MINOR}, or insist with --allow-untested-etcd`;
}

/** Says how this version gives wrong data, and which release does not. `null` if no later patch release is better. */
export function wrongDataOf(version: string | null): string | null {
  const parsed = readEtcdVersion(version);
  if (parsed === null) return null;

  const fixIn = ({ affected }: EtcdDefect): number => affected[parsed.minor]?.fixedIn ?? 0;
  const [last] = ETCD_DEFECTS.filter(
    (defect) => defect.givesWrongData === true && affects(defect, parsed) && fixIn(defect) > 0,
  ).toSorted((one, other) => fixIn(other) - fixIn(one));
  if (last === undefined) return null;

  return `etcd ${parsed.text} has a known defect: ${describeDefect(last)}; use 3.${parsed.minor}.${fixIn(last)} or later`;
}

/** Describes the known watch bugs in an etcd version. Returns an empty list if the version is unknown. */
export function watchDefectsOf(version: string): readonly string[] {
  const parsed = readEtcdVersion(version);
  if (parsed === null) return [];
  return ETCD_DEFECTS.filter((defect) => defect.affectsWatches === true && affects(defect, parsed)).map(
    describeDefect,
  );
}

/** Describes the latest bug that makes a defragmentation risky in this version. Returns `null` if there is none. */
export function defragmentDefectOf(version: string): string | null {
  return latestDefectOf(version, 'affectsDefragmentation');
}

/** Describes the bug by which an alarm weakens this version's authorization. Returns `null` if there is none. */
export function alarmDefectOf(version: string): string | null {
  return latestDefectOf(version, 'affectsAlarms');
}

function latestDefectOf(version: string, kind: 'affectsDefragmentation' | 'affectsAlarms'): string | null {
  const parsed = readEtcdVersion(version);
  if (parsed === null) return `the etcd version ${version} is unknown`;
  const defect = ETCD_DEFECTS.findLast((one) => one[kind] === true && affects(one, parsed));
  return defect === undefined ? null : warningOf(defect, parsed);
}

function warningOf(defect: EtcdDefect, version: EtcdVersion): string {
  return `etcd ${version.text}: ${describeDefect(defect)}${fixOf(defect, version)}`;
}

function affects(defect: EtcdDefect, version: EtcdVersion): boolean {
  const range = defect.affected[version.minor];
  if (range === undefined) return false;
  return version.patch >= (range.from ?? 0) && version.patch < (range.fixedIn ?? Number.POSITIVE_INFINITY);
}

function describeDefect({ effect, issue }: EtcdDefect): string {
  if (issue === undefined) return effect;
  return `${effect} (${typeof issue === 'number' ? `etcd-io/etcd#${issue}` : issue})`;
}

function fixOf({ affected }: EtcdDefect, { minor }: EtcdVersion): string {
  const fixedIn = affected[minor]?.fixedIn;
  return fixedIn === undefined ? '' : `; fixed in 3.${minor}.${fixedIn}`;
}

function describeRefusal({ minor, text }: EtcdVersion, defects: readonly EtcdDefect[]): string {
  const fixedIn = Math.max(...defects.map(({ affected }) => affected[minor]?.fixedIn ?? 0));
  const instead = `use 3.${minor}.${fixedIn} or a later 3.${minor} release`;
  return `etcd ${text} has a serious defect: ${defects.map(describeDefect).join('; ')}; ${instead}`;
}
