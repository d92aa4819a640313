import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../../test/wait.ts';

export interface Limits {
  readonly cpus: number;
  readonly memMib: number;
}

const CONTROLLERS = ['cpu', 'memory'] as const;
const PERIOD_US = 100_000;
/** The kernel goes on emptying a cache for as long as a load refills it. */
const EMPTYING_MS_MAX = 5_000;

/** Stands in for the isolation of Apache Mesos with `--cgroups_enable_cfs`. It needs root and cgroups v1. */
export class Containers {
  readonly #names = new Set<string>();

  enter(name: string, pid: number, limits?: Limits): void {
    this.#names.add(name);
    for (const controller of CONTROLLERS) mkdirSync(groupOf(controller, name), { recursive: true });
    if (limits !== undefined) {
      writeFileSync(join(groupOf('cpu', name), 'cpu.cfs_quota_us'), String(limits.cpus * PERIOD_US));
      writeFileSync(join(groupOf('memory', name), 'memory.limit_in_bytes'), `${limits.memMib}M`);
    }
    // Without limits, a group for the processor would only change the process's share of it.
    for (const controller of limits === undefined ? ['memory'] : CONTROLLERS)
      writeFileSync(join(groupOf(controller, name), 'cgroup.procs'), String(pid));
  }

  /** The processes in each container. */
  processes(): readonly { readonly name: string; readonly pid: number }[] {
    return [...this.#names].flatMap((name) =>
      (read(name, 'cgroup.procs').match(/\d+/g) ?? []).map((pid) => ({ name, pid: Number(pid) })),
    );
  }

  memoryKills(): number {
    return [...this.#names].reduce(
      (sum, name) => sum + Number(/^oom_kill (\d+)/m.exec(read(name, 'memory.oom_control'))?.[1]),
      0,
    );
  }

  /** Unlike `drop_caches`, this reaches the pages that etcd has mapped, and spares the rest of the machine. */
  async emptyCaches(): Promise<void> {
    const emptied = [...this.#names].map(async (name) => {
      const options = { cwd: groupOf('memory', name), timeout: EMPTYING_MS_MAX, stdio: 'inherit' } as const;
      const [code] = await once(spawn('sh', ['-c', 'echo 0 > memory.force_empty'], options), 'exit');
      if (code !== 0 && code !== null) throw new Error(`cannot empty the cache of ${name}`);
    });
    await Promise.all(emptied);
  }

  async remove(): Promise<void> {
    await until('the processes to end', 60_000, () => this.processes().length === 0);
    for (const name of this.#names)
      for (const controller of CONTROLLERS) rmdirSync(groupOf(controller, name));
    this.#names.clear();
  }
}

const read = (name: string, file: string): string =>
  readFileSync(join(groupOf('memory', name), file), 'utf8');

/** The groups lie below the benchmark's own, so the limits of that one still hold. */
function groupOf(controller: string, name: string): string {
  const own = new RegExp(`[:,]${controller}(?:,[^:]*)?:(.*)`).exec(
    readFileSync('/proc/self/cgroup', 'utf8'),
  )?.[1];
  if (own === undefined) throw new Error('this benchmark needs cgroups v1');
  return join('/sys/fs/cgroup', controller, own, `etcd-mesos-bench-${process.pid}-${name}`);
}
