import { userInfo } from 'node:os';
import { formatZooKeeperUrl, parseZooKeeperUrl } from '../../base/zookeeper-url.ts';
import type { SchedulerConfig } from '../../framework/config.ts';
import { placementJudgeOf } from '../../framework/placement/judge-placement.ts';
import { placementRulesOf } from '../../framework/placement/placement-rules.ts';
import { flattenFrameworkName } from '../../protocol/identifiers.ts';
import { OWN_USER, SHARED_USER } from '../../protocol/member-user.ts';
import { etcdOptionsOf } from '../../protocol/options/etcd-options.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { DEFAULT_SILENCE_MS, DEFAULT_UNREACHABLE_MS } from '../../protocol/options/recovery-options.ts';
import { frameworkNodes } from '../../zookeeper/nodes.ts';
import type { MemberArtifact } from '../artifact/member-artifact.ts';
import { drillSettingsOf } from '../drills/drill-settings.ts';
import type { GivenAuthority } from '../tls/given-authority.ts';

/** Builds the scheduler configuration from the options and the values determined at startup. */
export function schedulerConfigOf(
  options: SchedulerOptions,
  member: MemberArtifact,
  {
    host,
    apiUrl,
    principal,
    givenCa,
  }: {
    readonly host: string;
    readonly apiUrl: string;
    readonly principal: string;
    readonly givenCa?: GivenAuthority | null;
  },
): SchedulerConfig {
  return {
    framework: {
      name: options.frameworkName,
      user: assumedUserOf(options),
      role: options.role,
      preReservedRole: options.preReservedRole,
      principal,
      failoverTimeoutMs: options.failoverTimeoutMs,
      hostname: host,
      webuiUrl: options.webuiUrl ?? apiUrl,
      apiUrl,
      ...endpointsNodeOf(options),
    },
    masterTimeoutMs: options.masterTimeoutMs,
    placement: placementRulesOf(options.placement),
    storage: storageOf(options),
    ports: {
      peer: options.peerPort || null,
      client: options.clientPort || null,
      supervisor: options.supervisorPort || null,
    },
    spec: {
      size: options.size,
      user: options.user ?? undefined,
      beginsAnew: options.bootstrap === 'new',
      adoptsMinority: options.bootstrap === 'restore',
      bootstrapWindowMs: options.bootstrapWindowMs,
      unreachableTimeoutMs: options.unreachableTimeoutMs ?? DEFAULT_UNREACHABLE_MS,
      silenceTimeoutMs: options.unreachableTimeoutMs === null ? DEFAULT_SILENCE_MS : undefined,
      volumeTimeoutMs: options.volumeTimeoutMs,
      launchTimeoutMs: options.launchTimeoutMs,
      killGraceMs: options.killGraceMs,
      autoCompactionRetentionMs: options.autoCompactionRetentionMs,
      compactKeepRevisions: options.compactKeepRevisions,
      defragment: { freeShare: options.defragmentThreshold / 100, window: options.defragmentWindow },
      artifact: member.name,
      release: member.release,
      isImageOnly: member.artifact.kind === 'image',
      allowsUntestedEtcd: options.allowUntestedEtcd === 'true',
      refusesDefectiveEtcd: options.allowDefectiveEtcd === 'false',
      kept: member.kept,
      etcd: etcdOptionsOf(options),
      resources: { cpus: options.cpus, memMb: options.memMb, diskMb: options.diskMb },
      allowsDrills: options.allowDrills === 'true',
      moveFrom: options.moveFrom ?? undefined,
      hasPassword: options.etcdPasswordFile !== null,
      judgePlacement: placementJudgeOf(placementRulesOf(options.placement)),
      updateStrategy: options.updateStrategy,
      updateStepTimeoutMs: options.updateStepTimeoutMs,
      tls: {
        isRequired: options.tls === 'required',
        isAbsent: options.tls === null,
        lifetimeMs: options.tlsLifetimeMs,
        ...(givenCa && {
          given: {
            id: givenCa.id,
            notAfterMs: givenCa.notAfterMs,
            pki: givenCa.pki,
            problem: givenCa.problem,
          },
        }),
      },
      recovery: {
        isAutomatic: options.autoReseed !== 'false',
        maxLossMs: options.autoReseedMaxLossMs,
        intervalMs: options.autoReseedIntervalMs,
        reseedTimeoutMs: options.reseedTimeoutMs,
        prepareTimeoutMs: options.prepareTimeoutMs,
        awaitsNewAgents: options.awaitNewAgents === 'true',
        hasFenceCommand: options.fenceCommand !== null,
        hasPowerCheck: options.powerCheckCommand !== null,
      },
    },
    artifact: member.artifact,
    privateUris: member.privateUris,
    bootstrap: options.bootstrap,
    isRehearsal: options.rehearseInto !== null,
    drillSettings: drillSettingsOf(options),
    uninstall: options.uninstall === 'true' ? { destroyData: options.destroyData === 'true' } : null,
  };
}

function endpointsNodeOf({ zkState, frameworkName }: SchedulerOptions): {
  readonly endpointsNodeUrl?: string;
} {
  const url = parseZooKeeperUrl(zkState ?? '');
  if (url === null) return {};
  const path = frameworkNodes(url.path, flattenFrameworkName(frameworkName)).endpoints;
  return { endpointsNodeUrl: formatZooKeeperUrl({ ...url, path }) };
}

function storageOf({
  storage,
  diskType,
  walDiskMb,
  walDiskType,
}: SchedulerOptions): SchedulerConfig['storage'] {
  const wal = walDiskMb === null ? null : { diskMb: walDiskMb, diskType: walDiskType };
  return { kind: storage, diskType, wal };
}

/** Up to release 0.10, members ran as the scheduler's user unless the option named one, and `init` named the shared one. */
function assumedUserOf({ user }: SchedulerOptions): string {
  return user === OWN_USER ? SHARED_USER : (user ?? ownUserName());
}

/** A container can run under a user ID that has no name. Mesos needs a name, and `nobody` exists on every agent. */
export function ownUserName(): string {
  try {
    return userInfo().username;
  } catch {
    return SHARED_USER;
  }
}
