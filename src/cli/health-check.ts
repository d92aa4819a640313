import { checkContainerHealth } from '../runtime/scheduler/container-health.ts';

/* The entry point of the image's HEALTHCHECK. It runs often, so it loads none of the commands. */
const { isHealthy, reason } = await checkContainerHealth();
process.stdout.write(`${reason}\n`);
process.exitCode = isHealthy ? 0 : 1;
