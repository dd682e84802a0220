/** Runs the shell commands with which a user pauses, switches and resumes the application. */
import { spawn } from 'node:child_process';
import { MigrationError } from './server.ts';
import { killProcessTree } from '../../../base/env/node/child-signals.ts';

/**
 * The command gets its own process group. Ctrl-C therefore cannot interrupt a switch, and an abort ends all of its
 * processes, so that none of them pauses the application later. A message never quotes it, for it may have a password.
 */
export async function runHook(
  flag: string,
  command: string | undefined,
  signal?: AbortSignal,
): Promise<void> {
  if (command === undefined) return;
  signal?.throwIfAborted();
  const child = spawn(command, {
    shell: true,
    detached: true,
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  const kill = (): void => {
    if (child.pid !== undefined) killProcessTree(child.pid);
  };
  signal?.addEventListener('abort', kill);
  const failure = await new Promise<string | undefined>((resolve) => {
    child.once('error', (error: NodeJS.ErrnoException) => resolve(String(error.code)));
    child.once('exit', (code, name) =>
      resolve(code === 0 ? undefined : (name ?? `exit code ${code}`)),
    );
  });
  signal?.removeEventListener('abort', kill);
  if (failure !== undefined)
    throw new MigrationError(`the command of ${flag} failed (${failure}).`);
}
