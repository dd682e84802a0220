/** Asks for a password on the controlling terminal, so that standard input can still carry a script. */
import fs from 'node:fs';
import process from 'node:process';
import readline from 'node:readline';
import tty from 'node:tty';
import { printable } from '../../../app/terminal/printable.ts';
import { platform } from '../../../../base/env/node/platform.ts';

/** Returns undefined if there is no terminal, or if the user enters nothing. */
export async function promptForPassword(label: string): Promise<string | undefined> {
  const input = openTerminal();
  if (input === undefined) return undefined;
  // Without an output stream, readline edits the line and shows nothing.
  const lines = readline.createInterface({ input, terminal: true });
  process.stderr.write(printable(label));
  const password = await new Promise<string | undefined>((resolve) => {
    lines.once('line', resolve).once('close', () => resolve(undefined));
    lines.once('SIGINT', () => {
      input.setRawMode(false);
      process.kill(process.pid, 'SIGINT');
    });
  });
  lines.close();
  input.destroy();
  process.stderr.write('\n');
  return password === '' ? undefined : password;
}

function openTerminal(): tty.ReadStream | undefined {
  if (!process.stderr.isTTY) return undefined;
  try {
    // Windows needs write access to turn the echo off.
    return new tty.ReadStream(fs.openSync(platform().terminalPath, 'r+'));
  } catch {
    return undefined;
  }
}
