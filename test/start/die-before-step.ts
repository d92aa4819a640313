import { appendFileSync, readFileSync } from 'node:fs';

/* With `--import`, kills `start` when it announces a step at which it has not died yet. Those are in the file `deaths`. */

if (process.argv[2] === 'start') {
  const write = process.stderr.write.bind(process.stderr);
  let plans = 0;
  process.stderr.write = ((...given: Parameters<typeof write>) => {
    const line = String(given[0]);
    if (/^(Start or restart|No restart)/.test(line)) plans += 1;
    const point = `${plans} ${line.replace(/^waiting: .*/, 'waiting')}`;
    if (/^(\+ |waiting)/.test(line) && !readFileSync('deaths', 'utf8').includes(point)) {
      appendFileSync('deaths', point);
      process.kill(process.pid, 'SIGKILL');
    }
    return write(...given);
  }) as typeof write;
}
