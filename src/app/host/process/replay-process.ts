/**
 * Produces a replay by running `quorate sim` in a low-priority child process with limits on heap, run time and output
 * size.
 */
import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import os from 'node:os';
import process from 'node:process';
import type { ReplayRequest } from '../../console/api.ts';
import { programPath } from '../package.ts';

const HEAP_MAX_MIB = 512;
/**
 * The child's nice value. It is moderate, because with a lower priority the simulation would never finish on a busy
 * machine.
 */
const NICENESS = 5;
const RUN_MAX_MS = 180_000;
const OUTPUT_MAX_BYTES = 4_000_000;

export function makeReplay(request: ReplayRequest): Promise<string> {
  const flags =
    'seed' in request ? ['--seed', `${request.seed}`] : ['--scenario', request.scenario];
  const command = programPath();
  const args = [`--max-old-space-size=${HEAP_MAX_MIB}`, command, 'sim', ...flags, '--json'];
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, args, {
      stdio: ['ignore', 'pipe', 'ignore'],
      windowsHide: true,
    });
    const kill = (): void => void child.kill('SIGKILL');
    const fail = (why: string): void =>
      reject(new Error(`${why}; try quorate sim ${flags.join(' ')} --page out.html`));
    const timer = setTimeout(kill, RUN_MAX_MS).unref();
    process.once('exit', kill);
    child.once('error', (error) => fail(error.message));
    const pieces: Buffer[] = [];
    let bytes = 0;
    child.once('close', (code) => {
      clearTimeout(timer);
      process.off('exit', kill);
      // Any exit code is accepted, because a failing seed also produces a replay.
      if (code !== null && bytes > 0 && !child.killed) resolve(Buffer.concat(pieces).toString());
      else
        fail(
          child.killed
            ? 'the simulation took too long, or its replay is too large'
            : 'the simulator failed',
        );
    });
    child.once('spawn', () => {
      keepInBackground(child);
      child.stdout.on('data', (piece: Buffer) => {
        bytes += piece.length;
        if (bytes > OUTPUT_MAX_BYTES) kill();
        else pieces.push(piece);
      });
    });
  });
}

/** Lowers the child's CPU priority, and lets this process exit without waiting for it. */
function keepInBackground(child: ChildProcess): void {
  child.unref();
  (child.stdout as Socket).unref();
  try {
    if (child.pid !== undefined) os.setPriority(child.pid, NICENESS);
  } catch {
    // The child has already exited, or this process runs at an even lower priority.
  }
}
