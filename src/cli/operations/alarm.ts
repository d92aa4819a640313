import { Argument, type Command } from 'commander';
import { alarmsAnswerSchema, commandAnswerSchema } from '../../protocol/api/answers.ts';
import { addQueryOptions, printAnswer, type QueryFlags } from '../common/scheduler-flags.ts';
import { operate } from './operation.ts';

/** Registers `etcd-mesos alarm`. An active alarm makes etcd reject writes (NOSPACE) or all requests (CORRUPT). */
export function register(command: Command): void {
  addQueryOptions(command.command('list'))
    .description('List the active alarms')
    .action((flags: QueryFlags) => printAnswer(flags, '/v1/alarms', alarmLines));
  addQueryOptions(command.command('disarm'))
    .description('Disarm an alarm; etcd raises NOSPACE again if the database is still full')
    .addArgument(new Argument('<alarm>', 'The alarm type').choices(['NOSPACE', 'CORRUPT']))
    .action(async (alarm: string, flags: QueryFlags) => {
      await operate(flags, {
        path: `/v1/alarms/${alarm}/disarm`,
        body: {},
        parse: (text) => commandAnswerSchema.parse(JSON.parse(text)),
        follow: () => null,
      });
    });
}

function alarmLines(answer: unknown): readonly string[] {
  const alarms = alarmsAnswerSchema.parse(answer);
  if (alarms.length === 0) return ['no active alarms'];
  return alarms.map(({ alarm, memberId, slot }) => `${alarm}  ${memberId}  ${slot ?? 'unknown member'}`);
}
