import type { CommandInfo, ContainerInfo } from '../../mesos/wire.ts';
import { IMAGE_LAYOUT } from '../../protocol/image-layout.ts';
import type { ImageArtifact } from '../config.ts';
import type { TaskUser } from './task-user.ts';

/** Builds the container of a member that runs from an image. The member uses the agent's network. */
export function containerOf({ image, containerizer }: ImageArtifact, user: TaskUser): ContainerInfo {
  if (containerizer === 'mesos') {
    return { type: 'MESOS', mesos: { image: { type: 'DOCKER', docker: { name: image } } } };
  }
  const parameters = [
    // Set the user explicitly. The Docker containerizer makes the task's user own the volumes, but does not run the
    // process as that user.
    { key: 'user', value: user.account },
    { key: 'entrypoint', value: programOf(user) },
    // Disable the image's health check, which is meant for schedulers.
    { key: 'no-healthcheck', value: 'true' },
    // Disable Docker's log, which would grow without limit. The Docker executor already copies output to the sandbox.
    { key: 'log-driver', value: 'none' },
  ];
  return { type: 'DOCKER', docker: { image, network: 'HOST', parameters } };
}

/** Builds a command that runs the image's Node.js. */
export function nodeCommandIn(
  { containerizer }: ImageArtifact,
  user: TaskUser,
  args: readonly string[],
): CommandInfo {
  const words = [...user.prefix, IMAGE_LAYOUT.node, ...args];

  // Docker appends the arguments to the entry point. The Mesos containerizer expects a complete argv.
  if (containerizer === 'docker') return { shell: false, arguments: words.slice(1) };
  return { shell: false, value: programOf(user), arguments: words };
}

const programOf = ({ prefix }: TaskUser): string => prefix[0] ?? IMAGE_LAYOUT.node;
