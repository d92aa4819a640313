import type { StatusLine } from '../../assessment/phrase.ts';
import type { Paint } from '../common/colours.ts';
import { wantedLines } from '../common/text-layout.ts';
import { paintLine } from './paint-phrase.ts';

const LABEL_WIDTH = 17;

export function archiveLines(lines: readonly StatusLine[], paint: Paint): readonly string[] {
  return wantedLines(lines).map((line) => `  ${paintLine(line, paint, LABEL_WIDTH)}`);
}
