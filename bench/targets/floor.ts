/**
 * Measures the latency floor of a replicated commit on this machine: one `fdatasync` of a small write to a preallocated
 * file, plus one loopback round trip to another process. Each is the median of sequential operations, as a single
 * database client would see them.
 *
 * Caveat: the two parts are measured separately, and the disk is not shared with two other replicas.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import process from 'node:process';
import { QuorateError } from '../../base/errors.ts';
import type { Runner } from '../runner.ts';
import { spreadOf } from '../statistics.ts';
import type { CellRun, Sample } from './benchmark-target.ts';

const FILE_BYTES = 4 << 20;
const WRITE_BYTES = 512;
const MESSAGE = Buffer.alloc(64, 'm');

/** The medians settle within a second. */
const SECONDS_MAX = 4;

export async function measureFloor(runner: Runner, { seconds }: CellRun): Promise<Sample> {
  const halfMs = Math.min(seconds, SECONDS_MAX) * 500;
  const syncUs = await measureSync(runner.directory(), halfMs);
  return { value: syncUs + (await measureRoundTrip(halfMs)) };
}

function measureSync(dir: string, forMs: number): Promise<number> {
  const fd = fs.openSync(path.join(dir, 'file'), 'w');
  fs.writeSync(fd, Buffer.alloc(FILE_BYTES));
  fs.fsyncSync(fd);
  const bytes = Buffer.alloc(WRITE_BYTES, 'w');
  return medianUs(forMs, (i) => {
    fs.writeSync(fd, bytes, 0, WRITE_BYTES, (i * WRITE_BYTES) % FILE_BYTES);
    fs.fdatasyncSync(fd);
  }).finally(() => fs.closeSync(fd));
}

/** Source of an echo server. It runs in its own process and exits when its standard input closes. */
const ECHO = `
const server = require('net').createServer((socket) => {
  socket.setNoDelay(true);
  socket.on('data', (bytes) => socket.write(bytes));
  socket.on('error', () => {});
});
server.listen(0, '127.0.0.1', () => console.log(server.address().port));
process.stdin.resume().on('end', () => process.exit());
`;

async function measureRoundTrip(milliseconds: number): Promise<number> {
  const child = spawn(process.execPath, ['-e', ECHO], { stdio: ['pipe', 'pipe', 'inherit'] });
  try {
    const port = await new Promise<number>((resolve, reject) => {
      child.stdout.once('data', (line: Buffer) => resolve(Number(line.toString())));
      child.once('exit', () => reject(new QuorateError('bench', 'the echo server did not start')));
    });
    const socket = net.connect({ host: '127.0.0.1', port, noDelay: true });
    return await medianUs(milliseconds, () => {
      socket.write(MESSAGE);
      return once(socket, 'data');
    }).finally(() => socket.destroy());
  } finally {
    child.stdin.end();
    child.kill();
  }
}

async function medianUs(forMs: number, operation: (index: number) => unknown): Promise<number> {
  const times: number[] = [];
  for (const endMs = performance.now() + forMs; performance.now() < endMs;) {
    const startMs = performance.now();
    await operation(times.length);
    times.push(performance.now() - startMs);
  }
  return spreadOf(times).median * 1000;
}
