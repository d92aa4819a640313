import { startScheduler } from '../local/scheduler-client.ts';
import { startMesos } from '../mesos-under-test.ts';

// Starts a local cluster with one running task. cluster-owner.test.ts spawns this script and then kills it.
const [directory = ''] = process.argv.slice(2);
const cluster = await startMesos({
  directory,
  agents: [{ hostname: 'a.example', cpus: 1, memMb: 512, diskMb: 512 }],
});
const scheduler = startScheduler(cluster.masterUrl);
await scheduler.launch('t1', 'a.example', 'exec sleep 600');
await scheduler.awaitUpdate('t1', { state: 'TASK_RUNNING' });
cluster.stopAgent(0);
const [task] = cluster.tasks(0);
process.stdout.write(`${JSON.stringify({ masterUrl: cluster.masterUrl, taskPid: task?.taskPid })}\n`);
