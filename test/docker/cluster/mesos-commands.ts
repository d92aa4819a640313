import { existsSync } from 'node:fs';
import { cp, glob, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { MESOS_HOMES } from '../../mesos-under-test.ts';
import { hasControlGroups } from '../../real-mesos/agent-leftovers.ts';
import { REPOSITORY } from '../docker-command.ts';

/* The shell commands that run ZooKeeper and Mesos in containers. Without MESOS_DIR, the local Mesos is used. */

const [home = ''] = MESOS_HOMES;
const isApacheMesos = home !== '';
/** Only Apache Mesos runs images, and it needs cgroups v1 for that. */
export const supportsImages = isApacheMesos && hasControlGroups();

/**
 * Returns the directory to mount at /mesos. Mesos mounts /proc/sysrq-trigger into every image, and fails on kernels
 * that are built without this file. For those, this function makes a copy of Mesos that mounts /proc/sys twice instead.
 */
export async function prepareMesos(temporary: string): Promise<string> {
  const [missing, ofSameLength] = ['/proc/sysrq-trigger', '/proc/./././././sys'] as const;
  if (!isApacheMesos) return path.join(REPOSITORY, 'dist');
  if (!supportsImages || existsSync(missing)) return home;
  const copy = path.join(temporary, 'mesos');
  await cp(home, copy, { recursive: true, dereference: true });
  for await (const library of glob(path.join(copy, 'lib/libmesos-*.so'))) {
    await writeFile(library, (await readFile(library, 'latin1')).replaceAll(missing, ofSameLength), 'latin1');
  }
  return copy;
}

/** The name under which DC/OS has its ZooKeeper, and which the package therefore uses by default. */
export const ZOOKEEPER_HOST = 'master.mesos';
/** The local Mesos uses only loopback, so socat carries its connections across the test's network. */
export const MASTER = isApacheMesos ? `zk://${ZOOKEEPER_HOST}:2181/mesos` : 'http://leader.mesos:5050';
/** The first port that every agent offers. The range includes etcd's default ports. */
export const FIRST_PORT = 2300;

export const ZOOKEEPER_COMMAND =
  'exec java -Xmx96m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dzookeeper.admin.enableServer=false ' +
  '-cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.ZooKeeperServerMain 2181 /var/lib/zookeeper';

export const MASTER_COMMAND = isApacheMesos
  ? `exec /mesos/sbin/mesos-master --ip=$(hostname -i) --no-hostname_lookup --zk=${MASTER} --quorum=1 ` +
    '--work_dir=/var/lib/mesos --agent_ping_timeout=3secs --max_agent_ping_timeouts=3 --allocation_interval=200ms'
  : 'socat TCP-LISTEN:5050,bind=$(hostname -i),fork TCP:127.0.0.1:5050 & ' +
    'exec /mesos/etcd-mesos local master --agent-ping-timeout=3s';

export interface AgentKind {
  readonly runsImages: boolean;
  readonly diskMb: number;
}

export function agentCommand({ runsImages, diskMb }: AgentKind): string {
  const ports = `${FIRST_PORT}-${FIRST_PORT + 99}`;
  const shared = '--ip=$(hostname -i) --hostname=$(hostname)';
  if (!isApacheMesos) {
    return (
      'socat TCP-LISTEN:5050,bind=127.0.0.1,fork TCP:leader.mesos:5050 & ' +
      // The local agent runs tasks as its own user.
      'chown nobody /var/lib/mesos; exec setpriv --reuid=nobody ' +
      `/mesos/etcd-mesos local agent --master=127.0.0.1:5050 ${shared} ` +
      `--work-dir=/var/lib/mesos --disk=${diskMb} --ports=${ports}`
    );
  }
  return [
    // Mesos puts each task in a cgroup below the container's own, which Docker mounts read-only.
    runsImages ? 'for name in freezer memory; do mount -o remount,bind,rw /sys/fs/cgroup/$name; done;' : '',
    `exec /mesos/sbin/mesos-agent --master=${MASTER} ${shared}`,
    '--work_dir=/var/lib/mesos --launcher_dir=/mesos/libexec/mesos',
    `--resources='cpus:4;mem:8192;disk:${diskMb};ports:[${ports}]' --no-systemd_enable_support`,
    '--executor_registration_timeout=5mins',
    runsImages
      ? '--launcher=linux --isolation=cgroups/mem,filesystem/linux,namespaces/pid,docker/runtime ' +
        '--image_providers=docker --docker_registry=/registry --docker_store_dir=/var/lib/mesos/images'
      : '--launcher=posix',
  ].join(' ');
}
