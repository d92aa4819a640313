import type { Fault } from './fault.ts';
import type { Stage } from './recovery/disaster.ts';
import type { World } from './world.ts';

export const MIB = 1024 ** 2;
/** More than any agent has. */
export const OVERSIZED_DISK_MB = 25_000;

/** An operator changes the quota and the disk without a look at the data or the agents. */
export const QUOTA_FAULTS: readonly Fault[] = [
  {
    name: 'quota and disk changed',
    inject: async (context) => {
      const { world, random } = context;
      const quotaMb = random.pick([16, 20, 32]);
      const diskMb = random.pick([2048, 4000, OVERSIZED_DISK_MB]);
      // An agent then has room for a member and its successor, so a move needs no spare.
      askForSizes(context, quotaMb, { cpus: 1, diskMb });
      await world.run(random.between(0, 60_000));
      if (diskMb === OVERSIZED_DISK_MB) askForSizes(context, quotaMb, { diskMb: 2048 });
    },
  },
];

export function askForSizes(
  { world, say }: Omit<Stage, 'random'>,
  quotaMb: number,
  changes: { readonly diskMb: number; readonly cpus?: number },
): void {
  const { etcd, resources } = world.requested;
  say(`an operator asks for a quota of ${quotaMb} MiB and a disk of ${changes.diskMb} MiB`);
  world.startWith({ etcd: { ...etcd, quotaBytes: quotaMb * MIB }, resources: { ...resources, ...changes } });
}

/** If the quota is refused, the operator sets the one that `status` advises. */
export function followQuotaAdvice(world: World): void {
  const refusal = world.blocked().find(({ code }) => code === 'update-refused');
  const advisedBytes = Number(/ at (\d+)MiB or more/.exec(refusal?.message ?? '')?.[1]) * MIB;
  const { etcd } = world.requested;
  if (advisedBytes > etcd.quotaBytes) world.startWith({ etcd: { ...etcd, quotaBytes: advisedBytes } });
}
