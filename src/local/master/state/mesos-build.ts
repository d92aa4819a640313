/** The Mesos release that the local Mesos imitates and reports as its own version. */
export const MESOS_VERSION = '1.11.0';
export const MESOS_BUILD = {
  version: MESOS_VERSION,
  git_sha: '04bc7ee1984d86fbb0bd782ccc69ce44c13ae4b9',
  git_tag: '1.11.0',
  build_date: '2020-11-24 15:38:37',
  build_time: 1_606_232_317,
  build_user: 'ubuntu',
} as const;

export const MASTER_CAPABILITIES = ['AGENT_UPDATE', 'AGENT_DRAINING', 'QUOTA_V2'] as const;
/** These capabilities are missing from the v1 API's enum, so schedulers receive them as empty objects. */
export const UNNAMED_IN_V1: ReadonlySet<string> = new Set(['QUOTA_V2']);
export const AGENT_CAPABILITIES = [
  'MULTI_ROLE',
  'HIERARCHICAL_ROLE',
  'RESERVATION_REFINEMENT',
  'RESOURCE_PROVIDER',
  'RESIZE_VOLUME',
  'AGENT_OPERATION_FEEDBACK',
  'AGENT_DRAINING',
  'TASK_RESOURCE_LIMITS',
] as const;
