import type { CommandInfo, ContainerInfo } from '../../mesos/wire.ts';
import { IMAGE_LAYOUT } from '../../protocol/image-layout.ts';
import type { ImageArtifact } from '../config.ts';

/** Builds the container of a member that runs from an image. The member uses the agent's network. */
export function containerOf({ image, containerizer }: ImageArtifact, user: string): ContainerInfo {
  if (containerizer === 'mesos') {
    return { type: 'MESOS', mesos: { image: { type: 'DOCKER', docker: { name: image } } } };
  }
  const parameters = [
    // The Docker containerizer gives the volumes to the task's user, but does not run the container as that user.
    { key: 'user', value: user },
    { key: 'entrypoint', value: IMAGE_LAYOUT.node },
    // The image's health check is for schedulers.
    { key: 'no-healthcheck', value: 'true' },
    // The Docker executor copies the output to the sandbox. Docker's own copy would grow without limit.
    { key: 'log-driver', value: 'none' },
  ];
  return { type: 'DOCKER', docker: { image, network: 'HOST', parameters } };
}

/** Builds a command that runs the image's Node.js without a shell. */
export function nodeCommandIn({ containerizer }: ImageArtifact, args: readonly string[]): CommandInfo {
  // Docker appends the arguments to the entry point. The Mesos containerizer expects a complete argv.
  if (containerizer === 'docker') return { shell: false, arguments: args };
  return { shell: false, value: IMAGE_LAYOUT.node, arguments: [IMAGE_LAYOUT.node, ...args] };
}
