/**
 * The numbers that look like thresholds, but that the simulator must not shrink. Each line of the files in `fixed` has
 * a source file, a reason, and the names of its numbers.
 */
import fs from 'node:fs';

export const REASONS = {
  limit: 'Beyond it, work is refused, or a client sees another result.',
  format: 'A stored format, a protocol, a standard or arithmetic determines it, or it is a code.',
  estimate: 'It is a weight in a cost or a memory charge, and not a bound.',
  ratio: 'It relates a size to a threshold, a setting or the data, so the size shrinks with them.',
  rate: 'It sets how fast something happens, or how much evidence a decision needs, in relation to time.',
  setting: 'It is the default of a setting, which the simulator or the SQL scripts vary.',
  process: 'It bounds state that outlives a simulation. A shrunk run would depend on earlier runs.',
  outside: 'The simulator does not run the code that uses it.',
};

/** The simulator, its history checker, and `quorate/testing`, which is another driver of simulated nodes. */
export const SIMULATOR = /^src\/(app\/(check|sim)|testing)\//;

/** The simulator does not load the code in these folders. */
export const NOT_SIMULATED =
  /^src\/(app\/(console\/(demo|health|page|prompt|reports)|flags|host|import|migrate|terminal)|bin|coord)\//;

/** Returns the reason for each `file name`. */
export function fixedNumbers(): [number: string, reason: string][] {
  const dir = new URL('fixed/', import.meta.url);
  return fs
    .readdirSync(dir)
    .flatMap((list) => fs.readFileSync(new URL(list, dir), 'utf8').split('\n'))
    .flatMap((line) => {
      const [file, reason = '', ...names] = line.trim().split(' ');
      return names.map((name): [string, string] => [`${file} ${name}`, reason]);
    });
}
