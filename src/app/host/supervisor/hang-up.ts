/**
 * Tells apart the two meanings of SIGHUP for a supervisor: a request to reload, and the end of its terminal. Only in
 * the second case do its standard streams stop being terminals.
 */
import fs from 'node:fs';
import process from 'node:process';
import tty from 'node:tty';
import { platform } from '../../../../base/env/node/platform.ts';

const POLL_MS = 500;

export function handleHangUp(on: { reload(): void; terminalClosed(): void }): void {
  const terminals = [0, 1, 2].filter((fd) => tty.isatty(fd));
  const isClosed = (): boolean => terminals.some((fd) => !tty.isatty(fd));
  // At exit, Node.js restores the mode of each terminal that is still open, and aborts if that fails.
  process.once('exit', () => {
    for (const fd of terminals) if (!tty.isatty(fd)) fs.closeSync(fd);
  });
  let poll: NodeJS.Timeout | undefined;
  process.on('SIGHUP', () => {
    // Windows sends the signal only when the console closes.
    if (!platform().hasSignals || isClosed()) on.terminalClosed();
    else on.reload();
    // A terminal emulator may send the signal first, and close the terminal afterward.
    poll ??= setInterval(() => {
      if (isClosed()) on.terminalClosed();
    }, POLL_MS).unref();
  });
}
