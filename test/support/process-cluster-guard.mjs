/**
 * A guard process that briefly outlives its owner, to kill any remaining nodes and remove their directory. The owner
 * writes these lines to its standard input:
 * - `+PID`: kill this process with SIGKILL. A negative number names a process group.
 * - `~PID`: stop this process with SIGTERM.
 * - `-PID`: forget a process that was added with `+`.
 * - `dir PATH`: remove this directory.
 *
 * Cleanup starts when standard input closes for any reason, including `kill -9` of the owner.
 */
import fs from 'node:fs';
import process from 'node:process';

const pids = new Set();
const supervisors = new Set();
const dirs = new Set();
let text = '';

process.stdin.on('data', (chunk) => {
  text += chunk;
  const lines = text.split('\n');
  text = lines.pop() ?? '';
  for (const line of lines) {
    if (line.startsWith('+')) pids.add(Number(line.slice(1)));
    else if (line.startsWith('~')) supervisors.add(Number(line.slice(1)));
    else if (line.startsWith('-')) pids.delete(Number(line.slice(1)));
    else if (line.startsWith('dir ')) dirs.add(line.slice(4));
  }
});
process.stdin.on('end', () => {
  for (const pid of pids) end(pid, 'SIGKILL');
  for (const pid of supervisors) end(pid, 'SIGTERM');
  for (const dir of dirs) fs.rmSync(dir, { recursive: true, force: true, maxRetries: 10 });
});
// Ctrl-C reaches the terminal's whole process group, but the guard must survive to clean up.
process.on('SIGINT', () => undefined);
process.on('SIGTERM', () => undefined);

function end(pid, signal) {
  try {
    process.kill(pid, signal);
  } catch {
    // The process has already exited.
  }
}
