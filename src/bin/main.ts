/**
 * Runs the command that the arguments select from the definitions in cli/, and turns a `QuorateError` into a short
 * message and an exit code.
 */
import process from 'node:process';
import { QuorateError } from '../../base/errors.ts';
import { parseCommandLine } from './cli/command-line.ts';
import type { CommandDefinition } from '../app/flags/definition.ts';
import { UsageError } from '../app/flags/flag-parser.ts';
import { GROUP_AND_OTHERS } from '../app/host/directory/data-directory.ts';

/** The exit status that a shell reports for a process killed by SIGPIPE. */
const SIGPIPE_EXIT_CODE = 141;

/** The commands that create files in data directories. */
const WRITES_DATA = ['demo', 'start', 'node', 'drain', 'rebuild', 'accept-loss', 'recover'];

/** Returns the exit code. `root` defines the program, if it is not `quorate`. */
export async function main(args: readonly string[], root?: CommandDefinition): Promise<number> {
  const [name = ''] = args;
  ignoreBrokenPipes(name);
  if (WRITES_DATA.includes(name)) process.umask(GROUP_AND_OTHERS);
  try {
    return await parseCommandLine(args, root).run();
  } catch (error) {
    // Expected failures print only their message. Any other error is a bug, and shows its stack trace.
    if (!(error instanceof QuorateError)) throw error;
    process.stderr.write(`quorate: ${error.message}\n`);
    return error instanceof UsageError ? error.exitCode : 1;
  }
}

/**
 * Ignores a closed output pipe, as in `quorate … | head`, and a closed terminal, so that a command is not left half
 * done. Only the simulator exits, because printing is all that it does.
 */
function ignoreBrokenPipes(name: string): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      const isHungUp = error.code === 'EIO' && stream.isTTY;
      if (error.code !== 'EPIPE' && !isHungUp) throw error;
      if (name === 'sim') process.exit(SIGPIPE_EXIT_CODE);
    });
  }
}
