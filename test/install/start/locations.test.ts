import { expect, test } from 'vitest';
import { type Claim, type Folder, planFolder } from '../../../src/install/start/locations.ts';
import { type BackupDisk, diskWarningsOf } from '../../../src/runtime/archive/backup-disks.ts';
import { missingMountIn, parseMountInfo } from '../../../src/runtime/machine/mounts.ts';

test.for<[string, string, Partial<Folder & Claim> & { owner?: number | null }]>([
  ['is new', 'give', { content: 'absent', owner: null }],
  ['is empty', 'give', {}],
  ['is the service’s', 'keep', { content: 'archive', owner: 900, expectsData: true }],
  ['is the service’s, and closed to root', 'keep', { content: { unreadable: 'denied' }, owner: 900 }],
  ['is not mounted', 'miss', { missingMount: '/mnt' }],
  ['is not mounted in a restore', 'miss', { missingMount: '/mnt', mayTakeArchive: true }],
  ['was used, and is empty', 'miss', { expectsData: true }],
  ['was used, and is gone', 'miss', { expectsData: true, content: 'absent', owner: null }],
  ['hangs before the user exists', 'miss', { content: { unreadable: 'no end' }, owner: null, uid: null }],
  ['has another user’s archive', 'leave', { content: 'archive' }],
  ['has another user’s archive, for a service of root', 'keep', { content: 'archive', owner: 900, uid: 0 }],
  ['has a lost scheduler’s archive', 'take', { content: 'archive', mayTakeArchive: true }],
  ['has the adopted scheduler’s archive', 'give', { content: 'archive', formerUid: 0 }],
  ['has another archive than the adopted user’s', 'leave', { content: 'archive', formerUid: 7 }],
  ['has other files', 'leave', { content: 'other', mayTakeArchive: true }],
])('a location that %s: %s', ([, action, { owner = 0, ...given }]) => {
  const folder: Folder = { path: '/mnt/a', content: 'empty', missingMount: null, ...given, uid: owner };
  const claim: Claim = { user: 'etcd', uid: 900, expectsData: false, mayTakeArchive: false, ...given };
  expect(planFolder(folder, claim).action).toBe(action);
});

const FSTAB = `# nas:/old /mnt/old nfs
/dev/sda1 / ext4 defaults
/dev/sda2 none swap
  nas:/a\t/mnt/a/ nfs nofail
nas:/b /mnt/far\\040away nfs
nas:/c /mnt/c nfs
nas:/d /mnt/c/d nfs`;
const MOUNTED = parseMountInfo(`20 1 8:1 / / rw - ext4 /dev/sda1 rw
21 20 0:41 / /mnt/c rw - nfs nas:/c rw
22 20 0:42 / /mnt/a/e rw - nfs other:/e rw`);

test.for<[string, string | null]>([
  ['/mnt/a', '/mnt/a'],
  ['/mnt/a/etcd', '/mnt/a'],
  ['/mnt/a/e', null],
  ['/mnt/archive', null],
  ['/mnt/old', null],
  ['/mnt/far away/etcd', '/mnt/far away'],
  ['/mnt/c/etcd', null],
  ['/mnt/c/d/etcd', '/mnt/c/d'],
])('%s lacks the mount %s', async ([folder, missing]) => {
  expect(await missingMountIn(folder, FSTAB, MOUNTED)).toBe(missing);
});

const NAS: BackupDisk = { location: '/mnt/a', disks: ['nas'], isOwn: false, missingMount: null };
const OWN: BackupDisk = { ...NAS, disks: ['sda'], isOwn: true };
const BUCKET: BackupDisk = { ...NAS, disks: [] };

test.for<[string, readonly string[], readonly BackupDisk[]]>([
  ['nowhere', [], []],
  ['on the own disk', ['backups-on-own-disk'], [OWN]],
  ['twice on the own disk', ['backups-on-own-disk'], [OWN, OWN]],
  ['on the own disk and in a bucket', [], [OWN, BUCKET]],
  ['in two buckets', [], [BUCKET, BUCKET]],
  ['on two mounts', [], [NAS, { ...NAS, disks: ['sdb'] }]],
  ['twice on one mount', ['backups-share-disk'], [NAS, NAS]],
  [
    'on two volumes of one array',
    ['backups-share-disk'],
    [
      { ...NAS, disks: ['sdb', 'sdc'] },
      { ...NAS, disks: ['sdc'] },
    ],
  ],
  ['on a bare mount point', ['backup-mount-missing'], [NAS, { ...OWN, missingMount: '/mnt' }]],
])('backups %s have the warnings %j', ([, codes, disks]) => {
  expect(diskWarningsOf(disks).map(({ code }) => code)).toEqual(codes);
});
