/**
 * Stops, pauses and resumes a child process that runs Quorate. Where there are no signals (platform.ts), the signal's
 * name travels over the child's IPC channel. A paused child cannot read that channel: it blocks in a read of a
 * further pipe, until the parent writes one byte or exits.
 */
import type { ChildProcess } from 'node:child_process';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import process from 'node:process';
import type { Writable } from 'node:stream';
import { platform } from './platform.ts';

export type ChildSignal = 'SIGINT' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT';

const TOPIC = 'signal';
/** The descriptor of the pipe. Standard input would not do, because Node.js makes it nonblocking. */
const RESUME_FD = 4;
const KILL_MAX_MS = 10_000;

interface SignalMessage {
  readonly topic: string;
  readonly signal: Exclude<ChildSignal, 'SIGCONT'>;
}

/** The entries of `stdio` that follow the three standard streams, for a child that may be paused. */
export function signalChannels(): readonly ('ipc' | 'pipe')[] {
  return platform().hasSignals ? ['ipc'] : ['ipc', 'pipe'];
}

/** The child must have an IPC channel, and call `acceptParentSignals`. Send one SIGCONT for each SIGSTOP. */
export function signalChild(child: ChildProcess, signal: ChildSignal): void {
  if (platform().hasSignals) child.kill(signal);
  else if (signal === 'SIGCONT') resume(child.stdio[RESUME_FD] as Writable);
  else child.send({ topic: TOPIC, signal } satisfies SignalMessage, ignore);
}

function resume(pipe: Writable): void {
  pipe.off('error', ignore).on('error', ignore).write('\n');
}

/** Sending fails only if the child has exited. */
function ignore(): void {}

/**
 * Handles the messages of `signalChild` like signals. Node.js delivers the messages that arrived earlier only to the
 * first listeners, so call this in the same tick that adds the others.
 */
export function acceptParentSignals(): void {
  if (process.send === undefined) return;
  process.on('message', (message: Partial<SignalMessage> | null) => {
    if (message?.topic !== TOPIC || message.signal === undefined) return;
    const { signal } = message;
    if (signal === 'SIGSTOP') blockUntilResumed();
    else if (!process.emit(signal, signal)) process.exit(128 + os.constants.signals[signal]);
  });
  process.channel?.unref();
}

function blockUntilResumed(): void {
  try {
    fs.readSync(RESUME_FD, Buffer.alloc(1));
  } catch {
    // Windows reports the parent's exit as an error.
  }
}

/** Kills a detached child together with the processes that it has started. */
export function killProcessTree(pid: number): void {
  if (platform().hasSignals) process.kill(-pid, 'SIGKILL');
  else {
    const options = { stdio: 'ignore', timeout: KILL_MAX_MS, windowsHide: true } as const;
    spawnSync('taskkill', ['/f', '/t', '/pid', String(pid)], options);
  }
}
