/** `quorate stack` copies standard input to standard output, and translates the stack traces in it. */
import { once } from 'node:events';
import fs from 'node:fs';
import process from 'node:process';
import readline from 'node:readline';
import { QuorateError } from '../../../base/errors.ts';
import { SourceLines, ownMapsFile } from '../../app/host/source-lines.ts';

export async function runStack(): Promise<number> {
  if (!fs.existsSync(ownMapsFile())) {
    throw new QuorateError(
      'no_source_maps',
      'this program has no source maps: run the command from the package that printed the trace',
    );
  }
  const lines = new SourceLines(ownMapsFile());
  try {
    for await (const line of readline.createInterface({
      input: process.stdin,
      crlfDelay: Infinity,
    })) {
      if (!process.stdout.write(`${lines.translate(line)}\n`)) await once(process.stdout, 'drain');
    }
  } catch (error) {
    if (error instanceof SyntaxError) {
      const message = `the source maps in ${ownMapsFile()} are damaged: install the package again`;
      throw new QuorateError('no_source_maps', message);
    }
    if ((error as NodeJS.ErrnoException).code !== 'EPIPE') throw error;
  }
  return 0;
}
