import type { Command } from 'commander';
import { BUILD_ID, VERSION } from '../../base/build.ts';

export const VERSION_LINE: string = `etcd-mesos ${VERSION} (build ${BUILD_ID}, node ${process.version})`;

export function register(command: Command): void {
  command.action(() => void process.stdout.write(`${VERSION_LINE}\n`));
}
