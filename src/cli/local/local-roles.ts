import { type Command, InvalidArgumentError, Option } from 'commander';
import { parseDurationMs } from '../../base/duration.ts';
import { isZooKeeperUrl, parseZooKeeperUrl, type ZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { integerParser } from '../common/option-values.ts';

/**
 * Registers the commands that run the individual processes of a local Mesos, as used by `etcd-mesos local up`. Each
 * command imports its code lazily, because a slow executor start would delay every task.
 */
export function registerRoles(command: Command): void {
  registerMaster(command);
  registerAgent(command);
  command
    .command('executor', { hidden: true })
    .description('Run one task')
    .requiredOption('--directory <path>', 'Directory for the executor’s socket and journal')
    .action(async (options: { directory: string }) => {
      const { runLocalExecutor } = await import('../../runtime/trial/local-task-roles.ts');
      await runLocalExecutor(options);
    });
  command
    .command('reaper', { hidden: true })
    .description('Stop a local cluster’s leftover processes after its main process exits')
    .requiredOption('--cluster <id>', 'ID of the cluster')
    .action(async (options: { cluster: string }) => {
      const { runLocalReaper } = await import('../../runtime/trial/local-task-roles.ts');
      await runLocalReaper(options);
    });
  command
    .command('sweeper', { hidden: true })
    .description('Remove a drill cluster after the drill’s command was killed')
    .requiredOption('--directory <directory>', 'Directory of the drill cluster')
    .action(async (options: { directory: string }) => {
      const { runSweeper } = await import('../../runtime/drills/copy-directory.ts');
      await runSweeper(options);
    });
}

interface MasterFlags {
  readonly ip: string;
  readonly port: number;
  readonly allocationInterval: number;
  readonly agentPingTimeout: number;
  readonly maxAgentPingTimeouts: number;
  readonly zk?: ZooKeeperUrl;
  readonly zkSessionTimeout: number;
  readonly registryDir?: string;
  readonly credentials?: string;
  readonly tokens?: string;
  readonly authenticateHttpFrameworks?: true;
  readonly authenticateHttpReadonly?: true;
  readonly authenticateHttpReadwrite?: true;
  readonly authenticateHttpChanges?: true;
  readonly agentSecretFile?: string;
  readonly acls?: string;
  readonly logLevel: 'info';
}

function registerMaster(command: Command): void {
  command
    .command('master', { hidden: true })
    .description('Run a Mesos master on this machine')
    .option('--ip <address>', 'Loopback address to listen on', '127.0.0.1')
    .option('--port <number>', 'Port to listen on, or 0 for any', integerParser(0, 65_535), 5050)
    .addOption(durationOption('--allocation-interval', 'Interval between offer rounds', '200ms'))
    .addOption(durationOption('--agent-ping-timeout', 'How long an agent has to respond to a ping', '1s'))
    .option(
      '--max-agent-ping-timeouts <count>',
      'Number of missed pings before an agent is marked unreachable',
      integerParser(1, 1000),
      3,
    )
    .addOption(logLevel())
    .optionsGroup('Several masters:')
    .option('--zk <url>', 'ZooKeeper address for leader election among masters', parseZooKeeper)
    .addOption(
      durationOption(
        '--zk-session-timeout',
        'Time before a standby master takes over from a failed leader',
        '10s',
      ),
    )
    .option('--registry-dir <path>', 'Directory that all masters share; needs --zk')
    .optionsGroup('Authentication:')
    .option('--credentials <path>', 'File with principals and secrets, in mesos-master format')
    .option('--tokens <path>', 'File with a token and its principal on each line')
    .option('--authenticate-http-frameworks', 'Require schedulers to authenticate')
    .option('--authenticate-http-readonly', 'Require authentication to read /state, /slaves and /tasks')
    .option('--authenticate-http-readwrite', 'Require authentication for the operator API')
    .option(
      '--authenticate-http-changes',
      'Require authentication only for operator calls that change something',
    )
    .option('--agent-secret-file <path>', 'File with a secret that every agent must know')
    .option('--acls <path>', 'File with access rules, in mesos-master format')
    .action(async (flags: MasterFlags) => {
      if ((flags.zk === undefined) !== (flags.registryDir === undefined)) {
        command.error('error: --zk and --registry-dir must be used together');
      }
      const realms = [
        ...(flags.authenticateHttpFrameworks === true ? (['scheduler'] as const) : []),
        ...(flags.authenticateHttpReadonly === true ? (['readonly'] as const) : []),
        ...(flags.authenticateHttpReadwrite === true ? (['readwrite'] as const) : []),
        ...(flags.authenticateHttpChanges === true ? (['changes'] as const) : []),
      ];
      const { runLocalMaster } = await import('../../runtime/trial/local-roles.ts');
      await runLocalMaster({
        ip: flags.ip,
        port: flags.port,
        allocationIntervalMs: flags.allocationInterval,
        agentPingTimeoutMs: flags.agentPingTimeout,
        agentPingTimeoutsMax: flags.maxAgentPingTimeouts,
        several:
          flags.zk === undefined || flags.registryDir === undefined
            ? null
            : {
                zookeeper: flags.zk,
                sessionTimeoutMs: flags.zkSessionTimeout,
                registryDirectory: flags.registryDir,
              },
        access: {
          credentialsFile: flags.credentials ?? null,
          tokensFile: flags.tokens ?? null,
          realms,
          aclsFile: flags.acls ?? null,
          agentSecretFile: flags.agentSecretFile ?? null,
        },
        logLevel: flags.logLevel,
      });
    });
}

interface AgentFlags {
  readonly switchUser?: true;
  readonly master: string | ZooKeeperUrl;
  readonly workDir: string;
  readonly secretFile?: string;
  readonly hostname: string;
  readonly ip: string;
  readonly port: number;
  readonly cpus: number;
  readonly mem: number;
  readonly disk: number;
  readonly ports: readonly [number, number];
  readonly attribute?: readonly (readonly [string, string])[];
  readonly zone?: string;
  readonly isolation?: 'volume/sandbox_path';
  readonly serveFiles?: true;
  readonly logLevel: 'info';
}

function registerAgent(command: Command): void {
  command
    .command('agent', { hidden: true })
    .description('Run a Mesos agent that starts tasks on this machine')
    .requiredOption('--master <url>', 'Address of a local master, or the masters’ zk:// address', parseMaster)
    .requiredOption('--work-dir <path>', 'Directory for the agent’s state, sandboxes and volumes')
    .option(
      '--secret-file <path>',
      'File with the master’s --agent-secret-file; the agent obeys no other master',
    )
    .option('--hostname <name>', 'Host name to advertise in offers', 'localhost')
    .option('--ip <address>', 'IP address to advertise in offers', '127.0.0.1')
    .option(
      '--port <number>',
      'Port of the agent’s file API; agents that share an IP address need different ports',
      integerParser(1, 65_535),
      5051,
    )
    .option(
      '--serve-files',
      'Serve the tasks’ sandboxes and volumes to anyone, as a real agent does by default',
    )
    .option('--switch-user', 'Run each task as the user that it names; needs root')
    .addOption(logLevel())
    .optionsGroup('What the agent offers:')
    .option('--cpus <number>', 'CPUs to offer', parseAmount, 4)
    .option('--mem <MiB>', 'Memory to offer', parseAmount, 4096)
    .option('--disk <MiB>', 'Disk space to offer', parseAmount, 10_240)
    .addOption(
      new Option('--ports <first-last>', 'Ports to offer')
        .argParser(parsePortRange)
        .default([31_000, 31_099], '31000-31099'),
    )
    .option('--attribute <name:value>', 'Attribute of the agent; can be repeated', parseAttribute)
    .option('--zone <name>', 'Zone of the agent’s fault domain')
    .addOption(
      new Option('--isolation <isolator>', 'Make persistent volumes available to task groups').choices([
        'volume/sandbox_path',
      ]),
    )
    .action(async (flags: AgentFlags) => {
      const { runLocalAgent } = await import('../../runtime/trial/local-roles.ts');
      await runLocalAgent({
        hostname: flags.hostname,
        ip: flags.ip,
        port: flags.port,
        size: { cpus: flags.cpus, memMb: flags.mem, diskMb: flags.disk, ports: flags.ports },
        attributes: flags.attribute ?? [],
        switchesUser: flags.switchUser === true,
        zone: flags.zone ?? null,
        sandboxPathVolumes: flags.isolation === 'volume/sandbox_path',
        servesFiles: flags.serveFiles === true,
        workDirectory: flags.workDir,
        master: flags.master,
        secretFile: flags.secretFile ?? null,
        logLevel: flags.logLevel,
      });
    });
}

function logLevel(): Option {
  return new Option('--log-level <level>', 'Minimum log level')
    .choices(['debug', 'info', 'warn', 'error', 'silent'])
    .default('info');
}

function durationOption(name: string, description: string, defaultText: string): Option {
  return new Option(`${name} <duration>`, description)
    .argParser(parseDuration)
    .default(parseDuration(defaultText), defaultText);
}

function parseAmount(text: string): number {
  const value = Number(text);
  if (/^\d+(\.\d+)?$/.test(text) && value > 0) return value;
  throw new InvalidArgumentError('It must be a number above 0.');
}

function parseDuration(text: string): number {
  const durationMs = parseDurationMs(text);
  if (durationMs !== null && durationMs >= 1) return durationMs;
  throw new InvalidArgumentError('It must be a duration above 0, such as 200ms or 1s.');
}

function parseMaster(text: string): string | ZooKeeperUrl {
  if (isZooKeeperUrl(text)) return parseZooKeeper(text);
  const [, address, port] = /^(?:http:\/\/)?(127\.\d+\.\d+\.\d+|localhost):(\d+)\/?$/.exec(text) ?? [];
  if (address !== undefined) return `http://${address === 'localhost' ? '127.0.0.1' : address}:${port}`;
  throw new InvalidArgumentError(
    'It must be the address of a master on this machine: 127.0.0.1:<port>, or zk://host:port/path.',
  );
}

function parseZooKeeper(text: string): ZooKeeperUrl {
  const url = parseZooKeeperUrl(text);
  if (url !== null && url.path !== '/') return url;
  throw new InvalidArgumentError('It must have a host and a path, such as zk://127.0.0.1:2181/mesos.');
}

function parsePortRange(text: string): readonly [number, number] {
  const match = /^(\d+)-(\d+)$/.exec(text);
  const first = Number(match?.[1]);
  const last = Number(match?.[2]);
  if (first >= 1 && last >= first && last <= 65_535) return [first, last];
  throw new InvalidArgumentError('It must be a range of ports, such as 31000-31099.');
}

function parseAttribute(
  text: string,
  earlier: readonly (readonly [string, string])[] = [],
): readonly (readonly [string, string])[] {
  const match = /^([^:]+):(.+)$/.exec(text);
  if (match?.[1] === undefined || match[2] === undefined) {
    throw new InvalidArgumentError('It must be a name and a value, such as rack:r1.');
  }
  return [...earlier, [match[1], match[2]]];
}
