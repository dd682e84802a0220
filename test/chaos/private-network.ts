/** Moves a chaos run into a network namespace of its own, so that it cannot touch the machine's network. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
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

/**
 * Like `inPrivateNetwork`, with a loopback interface whose sockets have small buffers. With Linux's default sizes, a
 * thousand paused connections take gigabytes of TCP memory, whose limit all programs of the machine share.
 */
export function withSmallSockets(play: () => Promise<number>): Promise<number> {
  return inPrivateNetwork(() => {
    execFileSync('ip', ['link', 'set', 'lo', 'up']);
    // Smaller ones would slow down the links between the nodes, which read up to 2 MiB in an event-loop iteration.
    fs.writeFileSync('/proc/sys/net/ipv4/tcp_rmem', `4096 131072 ${3 << 20}`);
    fs.writeFileSync('/proc/sys/net/ipv4/tcp_wmem', `4096 16384 ${1 << 20}`);
    return play();
  });
}
