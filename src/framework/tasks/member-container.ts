import type { CommandInfo, ContainerInfo } from '../../mesos/wire.ts';
import { IMAGE_LAYOUT } from '../../protocol/image-layout.ts';
import type { ImageArtifact } from '../config.ts';

/** Builds the container of a member that runs from an image. The member uses the agent's network. */
export function containerOf({ image, containerizer }: ImageArtifact, user: string): ContainerInfo {
  if (containerizer === 'mesos') {
    return { type: 'MESOS', mesos: { image: { type: 'DOCKER', docker: { name: image } } } };
  }
  const parameters = [
    // Set the user explicitly. The Docker containerizer makes the task's user own the volumes, but does not run the
    // process as that user.
    { key: 'user', value: user },
    { key: 'entrypoint', value: IMAGE_LAYOUT.node },
    // Disable the image's health check, which is meant for schedulers.
    { key: 'no-healthcheck', value: 'true' },
    // Disable Docker's log, which would grow without limit. The Docker executor already copies output to the sandbox.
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
