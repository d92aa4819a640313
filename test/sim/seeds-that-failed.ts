/**
 * Seeds that once found a bug, with its description. They are always run. After a change to the simulation a seed does
 * something else; then only the description remains useful.
 */
export const SEEDS_THAT_FAILED: readonly { readonly seed: number; readonly showed: string }[] = [
  { seed: 6, showed: 'a cluster with one member could not replace it while it served' },
  { seed: 36, showed: 'an outdated member list led to the removal of a voter that had just been promoted' },
  { seed: 63, showed: 'a single voter that failed before its removal was not restarted' },
  {
    seed: 165,
    showed: 'a voter with a ready successor could not be removed while another voter was dead',
  },
  { seed: 22, showed: 'a record restored from before the cluster had formed started a second cluster' },
  {
    seed: 32,
    showed: 'members knew a later generation than the restored record, and rejected all orders',
  },
  { seed: 175, showed: 'a task that the restored record did not contain blocked its seat' },
  {
    seed: 3,
    showed:
      'a database was reported as full forever, because a seat that was given up for maintenance was not defragmented',
  },
  {
    seed: 1360,
    showed:
      'a member with different data prevented an intact one from starting, and could not be removed without that one',
  },
  {
    seed: 2691,
    showed: 'one voter with different data prevented the others from starting and forming a quorum',
  },
  {
    seed: 3478,
    showed: 'the addition of a member was committed after the record that had ordered it was lost',
  },
  {
    seed: 4245,
    showed:
      'a log position counted as known, although the disk and the record had both been restored from before it',
  },
  { seed: 5136, showed: 'the same after the record was lost' },
  { seed: 4290, showed: 'nothing could be found of a removed framework while all hosts were down' },
  { seed: 1013, showed: 'a seat that had been given up in the restored record counted as just given up' },
  {
    seed: 1578,
    showed: 'after the loss of the record, a member that was removed while its etcd was down kept its slot',
  },
  {
    seed: 1717553428,
    showed: 'a log position counted as known that had only reached a scheduler after it was killed',
  },
  {
    seed: 16,
    showed: 'a full database waited for an operator forever, although the archive had caught up',
  },
  {
    seed: 99,
    showed: 'segments of later generations prevented a scheduler with a restored record from archiving',
  },
  {
    seed: 831,
    showed: 'a full backup that was damaged on disk after its verification was reported as badly written',
  },
  {
    seed: 801131678,
    showed: 'after the clock was set back, an old full backup was accepted for a new etcd upgrade',
  },
  {
    seed: 120013,
    showed: 'the S8 check objected to destroying the volume of a removed member whose etcd had no supervisor',
  },
  {
    seed: 120087,
    showed: 'a seat that was released right after its launch kept part of its reservation',
  },
  { seed: 380, showed: 'a cluster of one member looked degraded after every compaction' },
  { seed: 235, showed: 'the timeout check ignored the time during which etcd could not run' },
  { seed: 5085, showed: 'a voter whose disk was rolled back to before its first start was never replaced' },
  { seed: 6057, showed: 'a pending addition kept a dead voter without a seat from being removed' },
];
