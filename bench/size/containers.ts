import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MissingRequirement } from '../harness.ts';
import { removeAtExit } from '../leftovers.ts';

export interface Limits {
  readonly cpus: number;
  readonly memMib: number;
}

/** Whether containers enforce their limits, or only tell whose processes and page cache are whose. */
export type ContainerMode = 'limiting' | 'counting';

const PERIOD_US = 100_000;
/** The kernel goes on emptying a cache for as long as a load refills it. */
const EMPTYING_MS_MAX = 5_000;

/** Stands in for the isolation of Apache Mesos with `--cgroups_enable_cfs`. It needs root and cgroups v1. */
export class Containers {
  readonly #id = randomUUID();
  readonly #names = new Set<string>();
  readonly #mode: ContainerMode | undefined;

  /** Without a mode, no process is put into a container. */
  constructor(mode: ContainerMode | undefined) {
    this.#mode = mode;
  }

  enter(name: string, pid: number, limits?: Limits): void {
    if (this.#mode === undefined) return;
    const isLimited = this.#mode === 'limiting' && limits !== undefined;
    // Without limits, a group for the CPU would only change the process's share of it.
    const groups = (isLimited ? ['cpu', 'memory'] : ['memory']).map((one) => this.#groupOf(one, name));
    for (const group of groups.filter((one) => !existsSync(one))) {
      mkdirSync(group);
      removeAtExit(() => rmdirSync(group));
    }
    this.#names.add(name);
    if (isLimited) {
      writeFileSync(join(this.#groupOf('cpu', name), 'cpu.cfs_quota_us'), String(limits.cpus * PERIOD_US));
      writeFileSync(join(this.#groupOf('memory', name), 'memory.limit_in_bytes'), `${limits.memMib}M`);
    }
    for (const group of groups) writeFileSync(join(group, 'cgroup.procs'), String(pid));
  }

  /** The processes in each container. */
  processes(): readonly { readonly name: string; readonly pid: number }[] {
    return [...this.#names].flatMap((name) =>
      (this.#read(name, 'cgroup.procs').match(/\d+/g) ?? []).map((pid) => ({ name, pid: Number(pid) })),
    );
  }

  memoryKills(): number {
    return [...this.#names].reduce(
      (sum, name) => sum + Number(/^oom_kill (\d+)/m.exec(this.#read(name, 'memory.oom_control'))?.[1]),
      0,
    );
  }

  /** Unlike `drop_caches`, this reaches the pages that etcd has mapped, and spares the rest of the machine. */
  async emptyCaches(): Promise<void> {
    const emptied = [...this.#names].map(async (name) => {
      const options = {
        cwd: this.#groupOf('memory', name),
        timeout: EMPTYING_MS_MAX,
        stdio: 'inherit',
      } as const;
      const [code] = await once(spawn('sh', ['-c', 'echo 0 > memory.force_empty'], options), 'exit');
      if (code !== 0 && code !== null) throw new Error(`cannot empty the cache of ${name}`);
    });
    await Promise.all(emptied);
  }

  #read(name: string, file: string): string {
    return readFileSync(join(this.#groupOf('memory', name), file), 'utf8');
  }

  /** The groups lie below the benchmark's own, so the limits of that one still hold. */
  #groupOf(controller: string, name: string): string {
    const own = new RegExp(`[:,]${controller}(?:,[^:]*)?:(.*)`).exec(
      readFileSync('/proc/self/cgroup', 'utf8'),
    )?.[1];
    if (own === undefined) throw new MissingRequirement('this benchmark needs cgroups v1');
    return join('/sys/fs/cgroup', controller, own, `etcd-mesos-bench-${this.#id}-${name}`);
  }
}
