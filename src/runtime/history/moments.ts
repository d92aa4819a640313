export { parseTarget, timeText, withAbsoluteTime } from '../../backup/restore/restore-target.ts';
