import { stripVTControlCharacters } from 'node:util';
import { countRows } from '../../base/wrap.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { ProgressStream } from '../backup/progress.ts';
import type { Paint } from '../common/colours.ts';
import { createObstacleWatch } from '../operations/obstacles.ts';
import { renderActivityLine, renderStatus } from '../status/status-table.ts';

/** A live display of the cluster. On a terminal, it redraws the status. Otherwise, it prints one line per event. */
export interface LiveScreen {
  show(view: PublishedView): void;
  /** Prints a line that later redraws do not overwrite. */
  note(line: string): void;
  /** Prints the usage instructions once the cluster is ready. On a terminal they appear below the status. */
  ready(lines: readonly string[]): void;
  /** Updates the usage instructions. Does nothing if the output is piped. */
  changed(lines: readonly string[]): void;
}

export interface Terminal extends ProgressStream {
  readonly rows?: number | undefined;
}

/** The maximum number of activity log lines to show below the status. */
const ACTIVITY_LINES = 10;

export function createLiveScreen(terminal: Terminal, paint: Paint): LiveScreen {
  return terminal.isTTY === true ? redrawingScreen(terminal, paint) : eventList(terminal, paint);
}

function eventList(terminal: Terminal, paint: Paint): LiveScreen {
  let shown = -1;
  const newObstacles = createObstacleWatch();
  const note = (line: string): void => void terminal.write(`${line}\n`);
  return {
    note,
    ready: (lines) => note(lines.join('\n')),
    changed: () => undefined,
    show: (view) => {
      for (const line of view.story.filter((entry) => entry.sequence > shown)) {
        note(renderActivityLine(line, paint));
        shown = line.sequence;
      }
      for (const { slot, code, message } of newObstacles(view)) {
        note(renderActivityLine({ atMs: view.atMs, slot, text: `waiting: ${message}`, reason: code }, paint));
      }
    },
  };
}

function redrawingScreen(terminal: Terminal, paint: Paint): LiveScreen {
  let drawn: readonly string[] = [];
  let footer: readonly string[] = [];
  let drawnRows = 0;
  const setFooter = (lines: readonly string[]): void => {
    footer = ['', ...lines];
  };
  const draw = (lines: readonly string[], columns: number): void => {
    if (lines.join('\n') === drawn.join('\n')) return;
    const up = drawn.length === 0 ? '' : `\u001b[${drawnRows}A`;
    terminal.write(`${up}\r\u001b[J${lines.map((line) => `${line}\n`).join('')}`);
    drawn = lines;
    drawnRows = rowsOf(lines, columns);
  };
  return {
    note: (line) => {
      // Clear the line first, in case the user has typed something.
      terminal.write(`\r\u001b[K${line}\n`);
      drawn = [];
    },
    ready: setFooter,
    changed: setFooter,
    show: (view) => {
      const { columns = 80, rows = 24 } = terminal;
      const table = renderStatus(view, paint, { brief: true, columns }).trimEnd().split('\n');
      // Limit the log to the remaining rows, because scrolling would misalign the next redraw.
      const free = Math.min(ACTIVITY_LINES, rows - 2 - rowsOf([...table, ...footer], columns));
      const activity =
        free <= 0
          ? []
          : ['', ...view.story.slice(-free).map((line) => cut(renderActivityLine(line, paint), columns))];
      const lines = [...table, ...activity, ...footer];
      while (lines.length > 1 && rowsOf(lines, columns) > rows - 1) lines.pop();
      draw(lines, columns);
    },
  };
}

/** Counts the terminal rows that the lines occupy. Long lines soft-wrap so that they can be copied intact. */
function rowsOf(lines: readonly string[], columns: number): number {
  return countRows(lines.map(stripVTControlCharacters), columns);
}

/** Truncates a line to the given width and appends `…`. Colour codes do not count towards the width. */
function cut(line: string, columns: number): string {
  const parts = line.split(COLOUR);
  if (rowsOf([line], columns) === 1) return line;
  let left = columns - 1;
  const kept = parts.map((part) => {
    if (COLOUR_ALONE.test(part)) return part;
    const piece = part.slice(0, left);
    left -= piece.length;
    return piece;
  });
  return `${kept.join('')}…`;
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: ANSI colour codes start with ESC
const COLOUR = /(\u001b\[\d+m)/;
// biome-ignore lint/suspicious/noControlCharactersInRegex: ANSI colour codes start with ESC
const COLOUR_ALONE = /^\u001b\[\d+m$/;
