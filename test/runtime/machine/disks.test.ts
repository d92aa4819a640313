import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { disksUnder } from '../../../src/runtime/machine/disks.ts';
import { followLinks, missingMountIn, parseMountInfo } from '../../../src/runtime/machine/mounts.ts';

const root = realpathSync(mkdtempSync(join(tmpdir(), 'etcd-mesos-disks-')));
afterAll(() => rmSync(root, { recursive: true }));

/** Makes a block device as sysfs shows it. */
function addDevice(name: string, numbers: string, parts: readonly string[] = []): string {
  const folder = join(root, 'devices', name);
  mkdirSync(join(folder, 'slaves'), { recursive: true });
  if (name.includes('/')) writeFileSync(join(folder, 'partition'), '1\n');
  for (const part of parts) symlinkSync(join(root, 'devices', part), join(folder, 'slaves', basename(part)));
  symlinkSync(folder, join(root, 'dev/block', numbers));
  symlinkSync(folder, join(root, 'class/block', basename(name)));
  return folder;
}

for (const folder of ['dev/block', 'class/block']) mkdirSync(join(root, folder), { recursive: true });
addDevice('sdx/sdx1', '8:1');
addDevice('sdx/sdx2', '8:2');
addDevice('sdx/sdx3', '8:3');
addDevice('sdy', '8:16');
addDevice('zram0', '252:0');
addDevice('md0', '9:0', ['sdx/sdx3', 'sdy']);
addDevice('dm-0', '253:0', ['md0']);
const loop = join(addDevice('loop0', '7:0'), 'loop');
mkdirSync(loop);
writeFileSync(join(loop, 'backing_file'), '/other disk/image\n');

const MOUNTS = parseMountInfo(`20 1 8:1 / / rw shared:1 - ext4 /dev/root rw
21 20 8:2 / /partition rw - xfs /dev/sdx2 rw
22 20 0:41 /@backups /subvolume rw shared:2 master:3 - btrfs /dev/sdx3 rw
23 20 8:16 / /other\\040disk rw - ext4 /dev/sdy rw
24 20 253:0 / /volume rw - ext4 /dev/mapper/vg-lv rw
25 20 7:0 / /image rw - ext4 /dev/loop0 rw
26 20 0:42 / /dataset rw - zfs tank/backups rw
27 20 0:43 / /memory rw - tmpfs tmpfs rw
28 20 252:0 / /zram rw - ext4 /dev/zram0 rw
29 20 0:44 / /nas rw - autofs systemd-1 rw
30 29 0:45 / /nas rw - nfs4 nas:/etcd rw
31 20 8:16 / /covered/etcd rw - ext4 /dev/sdy rw
32 20 0:47 / /covered rw - tmpfs tmpfs rw
33 34 8:16 / /moved/etcd rw - ext4 /dev/sdy rw
34 20 0:48 / /moved rw - tmpfs tmpfs rw`);

test.for([
  ['/var/backups', ['sdx']],
  ['/partition/etcd', ['sdx']],
  ['/subvolume', ['sdx']],
  ['/other disk/etcd', ['sdy']],
  ['/volume/etcd', ['sdx', 'sdy']],
  ['/image/etcd', ['sdy']],
  ['/dataset/etcd', ['pool tank']],
  ['/memory/etcd', ['memory']],
  ['/zram/etcd', ['memory']],
  ['/covered/etcd', ['memory']],
  ['/moved/etcd', ['sdy']],
  ['/nas/etcd', ['file system 0:45']],
] as const)('%s is on %j', async ([folder, disks]) => {
  expect(await disksUnder(folder, { mounts: MOUNTS, sysfs: root })).toEqual(disks);
});

test('a mount point of fstab counts after its links, also while their target is missing', async () => {
  symlinkSync('var/mnt', join(root, 'mnt'));
  symlinkSync(join(root, 'mnt/nas/etcd'), join(root, 'backups'));
  const point = join(root, 'var/mnt/nas');
  const fstab = `nas:/etcd ${root}/mnt/nas nfs nofail`;

  const folder = await followLinks(join(root, 'backups'));
  expect(folder).toBe(join(point, 'etcd'));
  expect(await missingMountIn(folder, fstab, MOUNTS)).toBe(point);

  const mounted = [
    ...MOUNTS,
    { id: '35', parentId: '20', point, type: 'nfs', source: 'nas:/etcd', device: '0:46' },
  ];
  expect(await missingMountIn(folder, fstab, mounted)).toBeNull();
});

test('a loop of links ends', async () => {
  symlinkSync('circle', join(root, 'circle'));
  expect(await followLinks(join(root, 'circle/a'))).toBe(join(root, 'circle/a'));
});
