/**
 * Closes TCP connections whose remote machine has vanished without a FIN or a reset. The sockets of clients and the
 * node's outgoing SQL connections use it. Only the remote kernel has to answer, so a program that is idle or reads
 * slowly keeps its connection.
 *
 * TCP keepalive covers a connection with nothing to send. It does not run while output is unacknowledged: the kernel
 * then retransmits for about 15 minutes, and Node.js cannot set TCP_USER_TIMEOUT. So the watchdog looks up quiet
 * connections in Linux's table of sockets, which counts unanswered retransmissions. Other systems have only keepalive.
 */
import { fstatSync, writeSync } from 'node:fs';
import type net from 'node:net';
import { descriptorOf } from './direct-write.ts';
import { readSocketTable } from './socket-table.ts';

/** The default of `tcp_keepalives_idle`. */
const KEEPALIVE_IDLE_MS = 20_000;
/** libuv sends ten keepalive probes, one per second, which is not configurable. */
const KEEPALIVE_PROBES_MS = 10_000;
/** Linux rejects a longer time. */
const KEEPALIVE_IDLE_MAX_MS = 32_767_000;
const TICK_MS = 1000;
/** A connection closes if this many consecutive checks find it stalled. One more period may pass before the first. */
const STALLED_CHECKS = 3;
/** Fewer unanswered packets can be ordinary loss. Window probes are up to two minutes apart. */
const RETRANSMISSIONS_MIN = 3;
const WINDOW_PROBES_MIN = 2;
/**
 * Matches a socket whose timer is for a retransmission (01) or a window probe (04). Captures its unacknowledged bytes,
 * retransmissions, unanswered probes and inode.
 */
const SENDING_SOCKET = / ([\dA-F]{8}):[\dA-F]{8} 0[14]:[\dA-F]+ ([\dA-F]{8}) +\d+ +(\d+) (\d+) /g;
const FAILURES = new Set<unknown>(['ETIMEDOUT', 'ECONNRESET', 'EPIPE']);
const EMPTY = Buffer.alloc(0);

/** The options that turn on keepalive for `net.connect` and `net.createServer`. */
export const KEEPALIVE_OPTIONS = { keepAlive: true, keepAliveInitialDelay: KEEPALIVE_IDLE_MS };

/** A socket with output that the remote machine has not acknowledged. */
interface Backlog {
  readonly bytes: number;
  readonly retransmissions: number;
  readonly probes: number;
}

export class TcpWatchdog {
  static readonly #all = new Set<TcpWatchdog>();
  static #timer: NodeJS.Timeout | undefined;
  /** Time is counted in ticks, so that connections with equal limits share one reading of the table. */
  static #ticks = 0;

  /** The owner sets these when it receives and sends. The table is read only for output that no input has followed. */
  hasInput = false;
  hasOutput = false;
  /** The socket that carries the data. The owner replaces it when TLS starts. */
  stream: net.Socket;
  readonly #tcp: net.Socket;
  #idleMs = KEEPALIVE_IDLE_MS;
  #periodTicks = periodOf(KEEPALIVE_IDLE_MS + KEEPALIVE_PROBES_MS);
  #backlog: Backlog | undefined;
  #stalledChecks = 0;

  /** `socket` must have `KEEPALIVE_OPTIONS`. It is watched until it closes. */
  constructor(socket: net.Socket) {
    this.stream = this.#tcp = socket;
    TcpWatchdog.#all.add(this);
    socket.once('close', () => TcpWatchdog.#all.delete(this));
    TcpWatchdog.#schedule();
  }

  /** With an `unacknowledgedMs` of 0, output may stay unacknowledged for as long as keepalive takes to give up. */
  setLimits(keepaliveIdleMs: number, unacknowledgedMs: number): void {
    this.#periodTicks = periodOf(unacknowledgedMs || keepaliveIdleMs + KEEPALIVE_PROBES_MS);
    if (keepaliveIdleMs === this.#idleMs) return;
    this.#idleMs = keepaliveIdleMs;
    this.#tcp.setKeepAlive(true, Math.min(keepaliveIdleMs, KEEPALIVE_IDLE_MAX_MS));
  }

  static #schedule(): void {
    if (TcpWatchdog.#timer !== undefined || TcpWatchdog.#all.size === 0) return;
    TcpWatchdog.#timer = setTimeout(() => void TcpWatchdog.#tick(), TICK_MS).unref();
  }

  static async #tick(): Promise<void> {
    const ticks = ++TcpWatchdog.#ticks;
    const quiet: TcpWatchdog[] = [];
    for (const each of TcpWatchdog.#all) {
      if (ticks % each.#periodTicks === 0 && each.#beginCheck()) quiet.push(each);
    }
    if (quiet.length > 0) {
      const backlogs = await readBacklogs();
      for (const each of quiet) each.#endCheck(backlogs);
    }
    TcpWatchdog.#timer = undefined;
    TcpWatchdog.#schedule();
  }

  /** Returns whether the connection has to be looked up. */
  #beginCheck(): boolean {
    const { stream, hasInput } = this;
    this.hasInput = false;
    if (hasInput) {
      this.#stalledChecks = 0;
      return false;
    }
    if (stream.isPaused() && stream.writable) this.#closeIfFailed();
    const isSending = this.hasOutput || this.#backlog !== undefined || stream.writableLength > 0;
    this.hasOutput = false;
    return isSending;
  }

  /** A socket that is not being read learns of a failure only from a write. TLS would ignore that of an empty one. */
  #closeIfFailed(): void {
    const descriptor = descriptorOf(this.#tcp);
    try {
      if (descriptor >= 0) writeSync(descriptor, EMPTY);
    } catch (error) {
      if (FAILURES.has((error as NodeJS.ErrnoException).code)) this.stream.destroy(error as Error);
    }
  }

  #endCheck(backlogs: ReadonlyMap<number, Backlog>): void {
    const descriptor = backlogs.size === 0 ? -1 : descriptorOf(this.#tcp);
    const before = this.#backlog;
    const now = descriptor < 0 ? undefined : backlogs.get(fstatSync(descriptor).ino);
    this.#backlog = now;
    if (now === undefined || now.retransmissions + now.probes === 0 || this.hasInput) {
      this.#stalledChecks = 0;
      return;
    }
    const hasAdvanced =
      before !== undefined &&
      (now.bytes < before.bytes || now.retransmissions < before.retransmissions);
    this.#stalledChecks = hasAdvanced ? 1 : this.#stalledChecks + 1;
    const isUnanswered =
      now.retransmissions >= RETRANSMISSIONS_MIN || now.probes >= WINDOW_PROBES_MIN;
    if (!isUnanswered || this.#stalledChecks < STALLED_CHECKS) return;
    const error = new Error('the remote machine has stopped acknowledging data');
    this.stream.destroy(Object.assign(error, { code: 'ETIMEDOUT' }));
  }
}

function periodOf(limitMs: number): number {
  return Math.max(1, Math.floor(limitMs / (STALLED_CHECKS + 1) / TICK_MS));
}

/** Returns the backlogs by inode. A table that is missing or unreadable adds none, and so closes no connection. */
async function readBacklogs(): Promise<ReadonlyMap<number, Backlog>> {
  const backlogs = new Map<number, Backlog>();
  const text = await readSocketTable().catch(() => '');
  for (const [, bytes, retransmissions, probes, inode] of text.matchAll(SENDING_SOCKET)) {
    backlogs.set(Number(inode), {
      bytes: Number(`0x${bytes}`),
      retransmissions: Number(`0x${retransmissions}`),
      probes: Number(probes),
    });
  }
  return backlogs;
}
