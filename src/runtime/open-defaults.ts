import type { Finding } from '../assessment/problems.ts';
import { type Message, option, sentences } from '../base/message.ts';
import type { SchedulerOptions } from '../protocol/options/options.ts';
import { isKeyUnchosen, type KeyChoice } from '../protocol/options/unchosen.ts';

/* What a new cluster would be refused for. An existing one goes on, and is not called safe (rule D2). */

export function plainArchiveWarnings(
  options: KeyChoice & Pick<SchedulerOptions, 'archive'>,
): readonly Finding[] {
  if (options.archive === null || !isKeyUnchosen(options)) return [];

  return [
    warningOf(
      sentences`without ${option('--archive-key-file')}, whoever reads the backups reads all data. To encrypt them while they go on, follow docs/backup.md#encrypt-an-archive.`,
    ),
  ];
}

export function openDefaultWarnings(options: SchedulerOptions): readonly Finding[] {
  const warnings = [...plainArchiveWarnings(options)];

  if (options.zkState !== null && options.zkAuthFile === null)
    warnings.push(
      warningOf(sentences`anyone can change the state in ZooKeeper; set ${option('--zk-auth-file')}`),
    );
  return warnings;
}

const warningOf = (message: Message): Finding => ({ code: 'open-by-default', message });
