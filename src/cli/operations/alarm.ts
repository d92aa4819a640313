import { Argument, type Command } from 'commander';
import { alarmsAnswerSchema } from '../../protocol/api/answers.ts';
import { addQueryOptions, connect, type QueryFlags } from '../common/scheduler-flags.ts';
import { operate } from './operation.ts';

/** Registers `etcd-mesos alarm`. An active alarm makes etcd reject writes (NOSPACE) or all requests (CORRUPT). */
export function register(command: Command): void {
  addQueryOptions(command.command('list'))
    .description('List the active alarms')
    .action(async (flags: QueryFlags) => {
      const text = await (await connect(flags)).text('/v1/alarms');
      if (flags.json === true) {
        process.stdout.write(text);
        return;
      }
      const alarms = alarmsAnswerSchema.parse(JSON.parse(text));
      const lines = alarms.map(
        ({ alarm, memberId, slot }) => `${alarm}  ${memberId}  ${slot ?? 'unknown member'}\n`,
      );
      process.stdout.write(lines.length === 0 ? 'no active alarms\n' : lines.join(''));
    });
  addQueryOptions(command.command('disarm'))
    .description('Disarm an alarm; etcd raises NOSPACE again if the database is still full')
    .addArgument(new Argument('<alarm>', 'The alarm type').choices(['NOSPACE', 'CORRUPT']))
    .action(async (alarm: string, flags: QueryFlags) => {
      await operate(flags, {
        path: `/v1/alarms/${alarm}/disarm`,
        body: {},
        parse: (text) => JSON.parse(text) as { message: string },
        follow: () => null,
      });
    });
}
