import { fail, surviveLostOutput } from './fatal-errors.ts';
import { superviseMember } from './run-member.ts';

/* Runs `etcd-mesos run-member` without the parser and the other commands, because every repair waits for this start. */
process.on('uncaughtException', (error) => void fail(error));
surviveLostOutput(true);
void superviseMember().catch(fail);
