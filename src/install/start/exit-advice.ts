import path from 'node:path';
import { EXIT } from '../../runtime/exit-code.ts';
import { ADOPTION_ADVICE } from '../setup/adoption-note.ts';
import { LACKS_USER } from './app-launches.ts';
import { WAYS_PAST_BACKUPS } from './old-backups.ts';
import type { Observation } from './plan.ts';
import type { Exit } from './platform.ts';

/**
 * Says what may help after a new scheduler has failed.
 * @param isDown whether no scheduler runs now
 */
export function adviceAfter(seen: Observation, exit: Exit, isDown: boolean): readonly string[] {
  const { copyLines, agentFolder } = seen.service;
  const missingPath = exit.unlaunched?.missingPath ?? null;
  const lines: string[] = [];
  if (isDown) lines.push('Until a scheduler runs, nothing is backed up or repaired.');

  if (exit.code === EXIT.otherCluster) {
    lines.push(
      'It has found the order key or the members of another cluster with this name, and has changed nothing.',
      'Use that cluster’s directory, or run init with another --framework-name.',
      ADOPTION_ADVICE,
    );
    if (copyLines !== null && agentFolder !== undefined) {
      lines.push(
        `If this is the cluster’s directory, the agents have another one’s files. Move ${agentFolder} aside on them.`,
        ...copyLines,
      );
    }
  } else if (exit.code === EXIT.notFirstStart && seen.wanted.options.bootstrap === 'auto') {
    lines.push('A backup location may hold the backups of an earlier cluster.', WAYS_PAST_BACKUPS);
  } else if (missingPath !== null && path.resolve(missingPath) !== path.resolve(agentFolder ?? '/')) {
    lines.push(`${missingPath} must exist on each agent that may run the scheduler. Mount it there.`);
  } else if (copyLines !== null && (missingPath !== null || mayLackFiles(seen, exit))) {
    lines.push('The agents may lack the directory’s files.', ...copyLines);
  }
  return lines;
}

/** The agents have the files that the former scheduler has shown. */
function mayLackFiles({ wanted, sighting }: Observation, { code, report }: Exit): boolean {
  if (report.includes(LACKS_USER)) return true;
  if (code !== EXIT.badOptions) return false;

  const shown = sighting.state === 'answers' ? (sighting.view.scheduler.files ?? {}) : {};
  return Object.entries(wanted.digests).some(
    ([option, { name }]) => shown[option]?.name !== path.basename(name),
  );
}
