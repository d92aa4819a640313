import type { Resource, TaskInfo } from '../../mesos/wire.ts';
import type { ContainerSpec } from '../containers/container-runtime.ts';
import { volumesAmong } from '../resources/operations.ts';

/** Returns the host directory of a persistent volume. A volume on a MOUNT disk uses the disk's root directory. */
export function volumePath(workDirectory: string, volume: Resource): string {
  const mount = volume.disk?.source?.mount?.root;
  if (mount !== undefined) return mount;
  // Replace slashes with spaces so that a nested role maps to one directory. Role names never contain spaces.
  const role = (volume.reservations?.at(-1)?.role ?? '*').replaceAll('/', ' ');
  return `${workDirectory}/volumes/roles/${role}/${volume.disk?.persistence?.id ?? ''}`;
}

export function volumesOf(workDirectory: string, { resources }: TaskInfo): ContainerSpec['volumes'] {
  return volumesAmong(resources).map((resource) => ({
    containerPath: resource.disk.volume?.container_path ?? '',
    hostPath: volumePath(workDirectory, resource),
  }));
}

/**
 * For a task in a task group, returns the paths that the task can access in the executor's sandbox. These are the
 * task's persistent volumes and its SANDBOX_PATH volumes of type PARENT. The `volume/sandbox_path` isolator exposes
 * them to the task.
 */
export function parentPathsOf(info: TaskInfo): NonNullable<ContainerSpec['parentPaths']> {
  const persistent = volumesAmong(info.resources).map(({ disk }) => {
    const path = disk.volume?.container_path ?? '';
    return { containerPath: path, parentPath: path };
  });
  const requested = (info.container?.volumes ?? []).flatMap(({ container_path: containerPath, source }) =>
    source?.sandbox_path === undefined ? [] : [{ containerPath, parentPath: source.sandbox_path.path }],
  );
  return [...persistent, ...requested];
}
