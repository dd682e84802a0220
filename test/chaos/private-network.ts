/** Moves a chaos run into a network namespace of its own, so that it cannot touch the machine's network. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import os from 'node:os';
import process from 'node:process';
import { NO_NAMESPACES, privateNetworkCommand } from '../hosts/host-network.ts';
import { usage } from './options.ts';

/** Runs `play` in an empty network namespace, and returns its exit code. For that, it starts this program again. */
export async function inPrivateNetwork(play: () => Promise<number>): Promise<number> {
  // In a new namespace, not even the loopback interface is up.
  if (Object.keys(os.networkInterfaces()).length === 0 && process.channel !== undefined) {
    // The channel closes when the first process ends, even by `kill -9`.
    process.once('disconnect', () => process.exit(1));
    process.channel.unref();
    return play();
  }
  const [command = '', ...prefix] = privateNetworkCommand() ?? usage(NO_NAMESPACES);
  const child = spawn(command, [...prefix, ...process.argv], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}
